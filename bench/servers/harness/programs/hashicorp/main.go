// One member of a hashicorp/raft cluster, with a BoltDB store.
//
// A client that connects gets one line with the member's role, term and leader.
package main

import (
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

var (
	name    = flag.String("name", "", "this member's name")
	data    = flag.String("data", "", "the folder of its store")
	listen  = flag.String("listen", "", "the address on which it listens for members")
	clients = flag.String("clients", "", "the address on which it listens for clients")
	timeout = flag.Duration("timeout", time.Second, "the heartbeat and election timeout")

	// The remaining arguments list all members as NAME=ADDRESS.
	addresses = map[string]raft.ServerAddress{}
)

// stateless is a state machine that ignores its commands.
type stateless struct{}

func (stateless) Apply(*raft.Log) any                  { return nil }
func (stateless) Snapshot() (raft.FSMSnapshot, error)  { return stateless{}, nil }
func (stateless) Restore(io.ReadCloser) error          { return nil }
func (stateless) Persist(sink raft.SnapshotSink) error { return sink.Close() }
func (stateless) Release()                             {}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func start(logger hclog.Logger) *raft.Raft {
	var members raft.Configuration
	for _, member := range flag.Args() {
		id, address, _ := strings.Cut(member, "=")
		addresses[id] = raft.ServerAddress(address)
		server := raft.Server{ID: raft.ServerID(id), Address: addresses[id]}
		members.Servers = append(members.Servers, server)
	}
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = raft.ServerID(*name), logger
	config.HeartbeatTimeout, config.ElectionTimeout = *timeout, *timeout
	config.LeaderLeaseTimeout = *timeout / 2

	own := must(net.ResolveTCPAddr("tcp", string(addresses[*name])))
	transport := must(raft.NewTCPTransportWithLogger(*listen, own, 3, 10*time.Second, logger))
	store := must(raftboltdb.NewBoltStore(filepath.Join(*data, "raft.db")))
	snapshots := must(raft.NewFileSnapshotStoreWithLogger(*data, 2, logger.Named("snapshot")))
	if !must(raft.HasExistingState(store, store, snapshots)) {
		must(0, raft.BootstrapCluster(config, store, store, snapshots, transport, members))
	}
	cache := must(raft.NewLogCache(512, store))
	return must(raft.NewRaft(config, stateless{}, cache, store, snapshots, transport))
}

func answer(node *raft.Raft, client net.Conn) {
	defer client.Close()
	// The term comes first, so that a leader that steps down does not seem to lead the next term.
	term := node.CurrentTerm()
	_, leader := node.LeaderWithID()
	fmt.Fprintln(client, node.State(), term, leader)
}

func main() {
	flag.Parse()
	node := start(hclog.New(&hclog.LoggerOptions{Name: "raft"}))
	listener := must(net.Listen("tcp", *clients))
	for {
		go answer(node, must(listener.Accept()))
	}
}
