// One member of a hashicorp/raft cluster, with a BoltDB store and Consul's log format.
//
// A client connects, sends one line ("status", "write" or "transfer NAME") and reads one line.
// Apart from Consul's two lines about a signal, the whole log comes from the library.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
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
	preVote = flag.Bool("pre-vote", true, "whether to hold a pre-vote before each election")
	asJSON  = flag.Bool("json", false, "whether to log in JSON")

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
	config.PreVoteDisabled = !*preVote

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
	line, _ := bufio.NewReader(client).ReadString('\n')
	command, to, _ := strings.Cut(strings.TrimSpace(line), " ")
	var err error
	switch command {
	case "status":
	case "write":
		err = node.Apply([]byte(line), time.Second).Error()
	case "transfer":
		err = node.LeadershipTransferToServer(raft.ServerID(to), addresses[to]).Error()
	default:
		err = fmt.Errorf("unknown command %q", command)
	}
	if err != nil {
		fmt.Fprintln(client, "error", err)
		return
	}
	// The term comes first, so that a leader that steps down does not seem to lead the next term.
	term := node.CurrentTerm()
	_, leader := node.LeaderWithID()
	fmt.Fprintln(client, node.State(), term, leader)
}

func main() {
	flag.Parse()
	agent := hclog.New(&hclog.LoggerOptions{Name: "agent", JSONFormat: *asJSON})
	node := start(agent.Named("server").Named("raft"))
	listener := must(net.Listen("tcp", *clients))
	go func() {
		for {
			go answer(node, must(listener.Accept()))
		}
	}()
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	agent.Info("Caught", "signal", <-signals)
	must(0, node.Shutdown().Error())
	agent.Info("shutdown complete")
}
