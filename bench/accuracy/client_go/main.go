// Command electors runs client-go's leader election against fake API servers that fail on demand.
// It reads a JSON list of trials, runs them concurrently, and prints the result of each.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	coordination "k8s.io/api/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/klog/v2"
)

// A trial has three electors, their own API server and one fault. All times are in milliseconds.
type trial struct {
	LeaseDuration, RenewDeadline, RetryPeriod int64

	Fault  string // "crash" of the leader, or a "silent", "refusing" or "slow" API server
	Outage int64  // how long the API server misbehaves
	Slow   int64  // how long a slow server holds each request
}

func ms(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// apiServer stores one lease, and rejects writes that have a stale resource version.
type apiServer struct {
	trial
	outageFrom time.Time

	mutex   sync.Mutex
	version int
	lease   coordination.Lease
}

func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var sent coordination.Lease
	writes := r.Method != http.MethodGet
	if writes && json.NewDecoder(r.Body).Decode(&sent) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	if since := time.Since(s.outageFrom); since >= 0 && since < ms(s.Outage) {
		switch s.Fault {
		case "silent":
			<-r.Context().Done()
			return
		case "refusing":
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		case "slow": // The request takes effect even if the client has given up by then.
			time.Sleep(ms(s.Slow))
		}
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	switch {
	case !writes && s.version == 0:
		w.WriteHeader(http.StatusNotFound)
		return
	case writes && sent.ResourceVersion != s.lease.ResourceVersion:
		w.WriteHeader(http.StatusConflict)
		return
	case writes:
		s.version++
		s.lease = sent
		s.lease.ResourceVersion = strconv.Itoa(s.version)
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(&s.lease) // fails only if the client is gone
}

// elect runs one elector until it loses the lease or its context ends.
func (t trial) elect(ctx context.Context, url string, id int, started chan<- time.Time) {
	config := rest.Config{Host: url}
	config.ContentType = "application/json"
	lock, err := resourcelock.NewFromKubeconfig(resourcelock.LeasesResourceLock, "lab", "lease",
		resourcelock.ResourceLockConfig{Identity: fmt.Sprint(id)}, &config, ms(t.RenewDeadline))
	check(err)
	leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
		Lock:          lock,
		LeaseDuration: ms(t.LeaseDuration),
		RenewDeadline: ms(t.RenewDeadline),
		RetryPeriod:   ms(t.RetryPeriod),
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(context.Context) { started <- time.Now() },
			OnStoppedLeading: func() {},
		},
	})
}

// run returns the time from a crash until the next leader starts, or from the start of an outage
// until the leader steps down. It returns nil if that does not happen.
func (t trial) run() *int64 {
	faultAt := time.Now().Add(ms(5*t.RetryPeriod + rand.N(2*t.RetryPeriod)))
	server := httptest.NewServer(&apiServer{trial: t, outageFrom: faultAt})
	defer server.Config.Close() // server.Close would also close other trials' idle connections
	ctx, stop := context.WithCancel(klog.NewContext(context.Background(), klog.Logger{}))
	defer stop()
	leaderCtx, crash := context.WithCancel(ctx)
	defer crash()

	started, stopped := make(chan time.Time, 3), make(chan time.Time, 1)
	go func() {
		t.elect(leaderCtx, server.URL, 1, started)
		stopped <- time.Now()
	}()
	<-started
	for id := 2; id <= 3; id++ {
		delay := ms(rand.N(2 * t.RetryPeriod))
		time.AfterFunc(delay, func() { t.elect(ctx, server.URL, id, started) })
	}
	time.Sleep(time.Until(faultAt))
	awaited, patience := stopped, t.Outage+t.LeaseDuration
	if t.Fault == "crash" {
		crash() // Without ReleaseOnCancel, a cancelled elector just goes silent.
		awaited, patience = started, 3*t.LeaseDuration
	}
	select {
	case at := <-awaited:
		return new(at.Sub(faultAt).Milliseconds())
	case <-time.After(ms(patience)):
		return nil
	}
}

// watchLag records how late this process wakes up at worst. An overloaded machine spoils the times.
func watchLag(worst *atomic.Int64) {
	for {
		due := time.Now().Add(ms(50))
		time.Sleep(ms(50))
		worst.Store(max(worst.Load(), time.Since(due).Milliseconds()))
	}
}

func main() {
	var lag atomic.Int64
	go watchLag(&lag)
	http.DefaultTransport.(*http.Transport).MaxIdleConns = 0 // no limit
	var trials []trial
	check(json.NewDecoder(os.Stdin).Decode(&trials))
	results := make([]*int64, len(trials))
	var running sync.WaitGroup
	for i, t := range trials {
		running.Go(func() { results[i] = t.run() })
		time.Sleep(ms(200)) // keeps the load low
	}
	running.Wait()
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{"took": results, "lag": lag.Load()}))
}
