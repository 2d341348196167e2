// Runs go.etcd.io/raft/v3 under random faults, and writes one state trace per seed.
//
// Usage: driver FOLDER FIRST_SEED RUNS STEPS
//
// The seed chooses the settings and the faults. The library draws its own election timeouts, so the
// same seed does not give the same trace.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand"
	"os"
	"slices"
	"strconv"
	"sync"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

type server struct {
	id      uint64
	node    *raft.RawNode
	disk    *raft.MemoryStorage
	members *pb.ConfState
	applied uint64
	writes  []*pb.Message // asynchronous writes that have not finished
	cut     bool
}

type cluster struct {
	*rand.Rand
	out                *json.Encoder
	config             raft.Config
	servers            []*server
	voters             int
	network            []*pb.Message
	changes, bootstrap bool
}

func (c *cluster) TraceEvent(event *raft.TracingEvent) {
	must(c.out.Encode(map[string]any{"tag": "trace", "event": event}))
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func (c *cluster) oneIn(n int) bool { return c.Intn(n) == 0 }
func (c *cluster) anyone() *server  { return c.servers[c.Intn(len(c.servers))] }

// start begins a server's next life with whatever is on its disk.
func (c *cluster) start(s *server) {
	var peers []raft.Peer
	first := &pb.ConfState{}
	for _, voter := range c.servers[:c.voters] {
		peers = append(peers, raft.Peer{ID: voter.id})
		first.Voters = append(first.Voters, voter.id)
	}
	last, _ := s.disk.LastIndex()
	founds := last == 0 && int(s.id) <= c.voters
	if founds && !c.bootstrap {
		about := &pb.SnapshotMetadata{ConfState: first, Index: new(uint64(2)), Term: new(uint64(1))}
		must(s.disk.ApplySnapshot(&pb.Snapshot{Metadata: about}))
	}
	snapshot, _ := s.disk.Snapshot()
	s.applied, s.members = snapshot.GetMetadata().GetIndex(), snapshot.GetMetadata().GetConfState()
	config := c.config
	config.ID, config.Storage, config.Applied = s.id, s.disk, s.applied
	node, err := raft.NewRawNode(&config)
	must(err)
	s.node, s.writes = node, nil
	if founds && c.bootstrap {
		must(node.Bootstrap(peers))
	}
}

func (s *server) leads() bool { return s.node.BasicStatus().RaftState == raft.StateLeader }

func (s *server) store(snapshot *pb.Snapshot, entries []*pb.Entry, state *pb.HardState) {
	if !raft.IsEmptySnap(snapshot) {
		must(s.disk.ApplySnapshot(snapshot))
		s.applied, s.members = snapshot.Metadata.GetIndex(), snapshot.Metadata.ConfState
	}
	must(s.disk.Append(entries))
	if !raft.IsEmptyHardState(state) {
		must(s.disk.SetHardState(state))
	}
}

func (s *server) apply(entries []*pb.Entry) {
	for _, entry := range entries {
		s.applied = entry.GetIndex()
		switch entry.GetType() {
		case pb.EntryConfChange:
			change := &pb.ConfChange{}
			must(proto.Unmarshal(entry.Data, change))
			s.members = s.node.ApplyConfChange(change)
		case pb.EntryConfChangeV2:
			change := &pb.ConfChangeV2{}
			must(proto.Unmarshal(entry.Data, change))
			s.members = s.node.ApplyConfChange(change)
		}
	}
}

func (c *cluster) send(s *server, messages []*pb.Message) {
	for _, m := range messages {
		switch m.GetTo() {
		case raft.LocalAppendThread:
			s.writes = append(s.writes, m)
		case raft.LocalApplyThread:
			s.apply(m.Entries)
			c.send(s, m.Responses)
		case s.id:
			_ = s.node.Step(m)
		default:
			c.network = append(c.network, m)
		}
	}
}

// work does the application's part. Sometimes the server crashes in the middle of it.
func (c *cluster) work(s *server) {
	for len(s.writes) > 0 && !c.oneIn(3) {
		m := s.writes[0]
		s.writes = s.writes[1:]
		s.store(m.Snapshot, m.Entries, &pb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit})
		c.send(s, m.Responses)
	}
	if !s.node.HasReady() {
		return
	}
	ready := s.node.Ready()
	if c.config.AsyncStorageWrites {
		c.send(s, ready.Messages)
		return
	}
	if s.leads() && raft.IsEmptyHardState(ready.HardState) {
		c.send(s, ready.Messages) // a leader may send while it writes
		ready.Messages = nil
	}
	if c.oneIn(150) {
		if raft.IsEmptyHardState(ready.HardState) {
			s.store(nil, ready.Entries[:c.Intn(len(ready.Entries)+1)], nil)
		}
		c.start(s)
		return
	}
	s.store(ready.Snapshot, ready.Entries, ready.HardState)
	c.send(s, ready.Messages)
	s.apply(ready.CommittedEntries)
	s.node.Advance(ready)
}

// deliver takes a message from the network, which loses, repeats and reorders them.
func (c *cluster) deliver() {
	i := c.Intn(len(c.network))
	m := c.network[i]
	if !c.oneIn(12) {
		c.network = slices.Delete(c.network, i, i+1)
	}
	from, to := c.servers[m.GetFrom()-1], c.servers[m.GetTo()-1]
	if m.GetType() == pb.MsgSnap {
		from.node.ReportSnapshot(to.id, raft.SnapshotFinish)
	}
	if !from.cut && !to.cut && !c.oneIn(15) {
		_ = to.node.Step(proto.Clone(m).(*pb.Message))
		if !c.oneIn(4) {
			c.work(to)
		}
	}
}

// change proposes a simple or a joint change. Server 1 stays, so that a voter is always left.
func (c *cluster) change(s *server) {
	kinds := []pb.ConfChangeType{pb.ConfChangeAddNode, pb.ConfChangeAddNode,
		pb.ConfChangeAddLearnerNode, pb.ConfChangeRemoveNode}
	change := &pb.ConfChangeV2{}
	for _, i := range c.Perm(len(c.servers) - 1)[:1+c.Intn(2)] {
		change.Changes = append(change.Changes,
			&pb.ConfChangeSingle{Type: kinds[c.Intn(4)].Enum(), NodeId: new(uint64(i + 2))})
	}
	_ = s.node.ProposeConfChange(change)
}

func (c *cluster) step() {
	s := c.anyone()
	switch n := c.Intn(1000); {
	case n < 4:
		c.start(s)
	case n < 12:
		for _, other := range c.servers { // a leader that is cut off makes the logs diverge
			other.cut = c.oneIn(8) || other.leads() && c.oneIn(2)
		}
	case n < 24:
		_ = s.node.Campaign()
	case n < 30:
		s.node.TransferLeader(c.anyone().id)
	case n < 42 && c.changes:
		c.change(s)
	case n < 48 && len(s.writes) == 0:
		if _, err := s.disk.CreateSnapshot(s.applied, s.members, nil); err == nil {
			must(s.disk.Compact(s.applied))
		}
	case n < 90:
		_ = s.node.Propose([]byte("x"))
	case n < 270 || len(c.network) == 0:
		s.node.Tick()
		c.work(s)
	default:
		c.deliver()
	}
}

func run(folder string, seed, steps int) {
	file, err := os.Create(fmt.Sprintf("%s/%d.ndjson", folder, seed))
	must(err)
	out := bufio.NewWriter(file)
	defer func() {
		if reason := recover(); reason != nil { // the library often notices a planted bug itself
			fmt.Printf("seed %d panics: %v\n", seed, reason)
		}
		must(out.Flush())
		must(file.Close())
	}()
	c := &cluster{Rand: rand.New(rand.NewSource(int64(seed))), out: json.NewEncoder(out)}
	c.config = raft.Config{
		ElectionTick: 10, HeartbeatTick: 2, MaxInflightMsgs: 4, TraceLogger: c,
		MaxSizePerMsg: uint64(1 + 100*c.Intn(2)), PreVote: c.oneIn(2), CheckQuorum: c.oneIn(2),
		StepDownOnRemoval: c.oneIn(2), AsyncStorageWrites: c.oneIn(4),
		MaxCommittedSizePerReady: 1 << 20,
		Logger:                   &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	}
	c.changes, c.bootstrap = c.oneIn(2), c.oneIn(2)
	for id := range uint64(3 + c.Intn(3)) {
		c.servers = append(c.servers, &server{id: id + 1, disk: raft.NewMemoryStorage()})
	}
	if c.voters = len(c.servers); c.changes {
		c.voters -= c.Intn(3)
	}
	for _, s := range c.servers {
		c.start(s)
	}
	for range steps {
		c.step()
	}
}

func main() {
	number := func(i int) int {
		n, err := strconv.Atoi(os.Args[i])
		must(err)
		return n
	}
	// The tracer sleeps for a millisecond at every message, so the runs overlap.
	var runs sync.WaitGroup
	for i := range number(3) {
		runs.Go(func() { run(os.Args[1], number(2)+i, number(4)) })
	}
	runs.Wait()
}
