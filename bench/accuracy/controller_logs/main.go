// Command controller runs client-go's leader election with a lock that fails, so that its log can
// be recorded. record.py builds and runs it.
//
// Usage: controller FORMAT FAULT LEASE...
package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
)

type record = resourcelock.LeaderElectionRecord

var leases = schema.GroupResource{Group: "coordination.k8s.io", Resource: "leases"}

// lock keeps a lease in memory. Each access makes a real request, whose error is that of net/http.
type lock struct {
	name, fault, url string
	faulty           func() bool
	held             record
}

func (l *lock) request(ctx context.Context, method string) error {
	if l.faulty() && l.fault == "etcd" {
		return errors.New("etcdserver: request timed out")
	}
	if l.faulty() && l.fault == "forbidden" {
		return apierrors.NewForbidden(leases, l.name, errors.New("the role was removed"))
	}
	url := l.url + "/apis/coordination.k8s.io/v1/namespaces/demo/leases/" + l.name + "?timeout=5s"
	request, _ := http.NewRequestWithContext(ctx, method, url, nil)
	answer, err := (&http.Client{Timeout: 5 * time.Second}).Do(request)
	if err != nil {
		return err
	}
	return answer.Body.Close()
}

func (l *lock) Get(ctx context.Context) (*record, []byte, error) {
	if err := l.request(ctx, http.MethodGet); err != nil {
		return nil, nil, err
	}
	held := l.held
	if l.faulty() && l.fault == "taken" {
		held.HolderIdentity, held.LeaseDurationSeconds = "another", 15
	}
	return &held, fmt.Append(nil, held), nil
}

func (l *lock) Update(ctx context.Context, sent record) error {
	if l.faulty() && l.fault == "taken" {
		return apierrors.NewConflict(leases, l.name, errors.New(
			"the object has been modified; please apply your changes to the latest version and try again"))
	}
	err := l.request(ctx, http.MethodPut)
	if err == nil {
		l.held = sent
	}
	return err
}

func (l *lock) Create(ctx context.Context, sent record) error { return l.Update(ctx, sent) }
func (l *lock) RecordEvent(string)                            {}
func (l *lock) Identity() string                              { return "me" }
func (l *lock) Describe() string                              { return "demo/" + l.name }

func main() {
	format, fault, names := os.Args[1], os.Args[2], os.Args[3:]
	last := func() { klog.Error("leaderelection lost") } // As kube-controller-manager ends.
	if format != "klog" {
		logger := zap.New(zap.UseDevMode(format == "console"), func(o *zap.Options) {
			o.DestWriter = os.Stderr
		})
		klog.SetLogger(logger)
		last = func() { // As an operator that kubebuilder made ends.
			logger.WithName("setup").Error(errors.New("leader election lost"), "problem running manager")
		}
	}

	start := time.Now()
	faulty := func() bool {
		since := time.Since(start)
		return since > 3*time.Second && (fault != "brief" || since < 6*time.Second)
	}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if faulty() && (fault == "slow" || fault == "brief") {
			<-r.Context().Done()
		}
	}))
	ctx, stop := context.WithTimeout(context.Background(), 20*time.Second)
	defer stop()
	if fault == "refusing" {
		time.AfterFunc(3*time.Second, server.Close)
	}
	if fault == "stopped" {
		time.AfterFunc(3*time.Second, stop)
	}

	var electors sync.WaitGroup
	for _, name := range names {
		electors.Go(func() {
			leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
				Lock:          &lock{name: name, fault: fault, url: server.URL, faulty: faulty},
				LeaseDuration: 15 * time.Second,
				RenewDeadline: 10 * time.Second,
				RetryPeriod:   2 * time.Second,
				Callbacks: leaderelection.LeaderCallbacks{
					OnStartedLeading: func(context.Context) {},
					OnStoppedLeading: func() {},
				},
			})
		})
	}
	electors.Wait()
	if ctx.Err() == nil {
		last()
	}
	klog.Flush()
}
