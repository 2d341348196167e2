// Runs one node of go.etcd.io/raft/v3 behind the line protocol of `electionlab test-raft`.
//
// Usage: node [pre-vote]
package main

import (
	"bufio"
	crand "crypto/rand"
	"encoding/json"
	"io"
	"log"
	"math"
	"math/rand"
	"os"
	"strings"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

type object = map[string]any

type request struct {
	Op          string
	Node, Nodes uint64
	Seed        int64
	Value       json.RawMessage
	Stored      []byte
	Message     struct{ Protobuf []byte }
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// start returns a node and its disk. What is stored has the form of a message.
func start(r request) (*raft.RawNode, *raft.MemoryStorage) {
	crand.Reader = rand.New(rand.NewSource(r.Seed)) // the library draws its timeouts from here
	members := &pb.ConfState{}
	for id := range r.Nodes {
		members.Voters = append(members.Voters, id+1)
	}
	disk, stored := raft.NewMemoryStorage(), &pb.Message{}
	// A snapshot at index 0 names the members without using up an index of the log.
	check(disk.ApplySnapshot(&pb.Snapshot{Metadata: &pb.SnapshotMetadata{ConfState: members}}))
	check(proto.Unmarshal(r.Stored, stored))
	check(disk.Append(stored.Entries))
	check(disk.SetHardState(&pb.HardState{Term: stored.Term, Vote: stored.Vote, Commit: stored.Commit}))
	preVote := len(os.Args) > 1 && os.Args[1] == "pre-vote"
	return must(raft.NewRawNode(&raft.Config{
		ID: r.Node, Storage: disk, ElectionTick: 10, HeartbeatTick: 2, MaxInflightMsgs: 16,
		PreVote: preVote, CheckQuorum: preVote, DisableProposalForwarding: true,
		// With one entry in a message, an old entry can reach a majority before the leader's no-op.
		MaxSizePerMsg: 1, MaxCommittedSizePerReady: math.MaxUint64,
		Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	})), disk
}

func contents(disk *raft.MemoryStorage) []byte {
	state, _, _ := disk.InitialState()
	stored := &pb.Message{Term: state.Term, Vote: state.Vote, Commit: state.Commit}
	if last := must(disk.LastIndex()); last > 0 {
		stored.Entries = must(disk.Entries(1, last+1, math.MaxUint64))
	}
	return must(proto.Marshal(stored))
}

// value returns what was proposed, or null for a no-op.
func value(entry *pb.Entry) any {
	if len(entry.Data) == 0 {
		return nil
	}
	return json.RawMessage(entry.Data)
}

// translated gives a message the names of Figure 2. The receiver reads only the protobuf.
func translated(m *pb.Message) object {
	fields := object{"kind": m.GetType().String()}
	switch kind := m.GetType(); kind {
	case pb.MsgVote, pb.MsgPreVote:
		fields = object{"kind": "RequestVote", "last_log_index": m.GetIndex(), "last_log_term": m.GetLogTerm()}
		if kind == pb.MsgPreVote {
			fields["kind"] = "PreVote"
		}
	case pb.MsgVoteResp:
		fields = object{"kind": "RequestVoteReply", "vote_granted": !m.GetReject()}
	case pb.MsgPreVoteResp:
		fields = object{"kind": "PreVoteReply", "vote_granted": !m.GetReject()}
	case pb.MsgApp:
		entries := []object{}
		for _, entry := range m.Entries {
			entries = append(entries, object{"term": entry.GetTerm(), "value": value(entry)})
		}
		fields = object{"kind": "AppendEntries", "prev_log_index": m.GetIndex(),
			"prev_log_term": m.GetLogTerm(), "entries": entries, "leader_commit": m.GetCommit()}
	case pb.MsgAppResp:
		// Without an index, the reply only tells a stale leader of the new term.
		fields = object{"kind": "AppendEntriesReply", "success": !m.GetReject() && m.Index != nil}
		if fields["success"] == true {
			fields["match_index"] = m.GetIndex()
		}
	case pb.MsgHeartbeat:
		fields = object{"kind": "Heartbeat", "leader_commit": m.GetCommit()}
	case pb.MsgHeartbeatResp:
		fields = object{"kind": "HeartbeatReply"}
	}
	fields["term"], fields["protobuf"] = m.GetTerm(), must(proto.Marshal(m))
	return fields
}

// work does what the library asks of the application, and adds it to the answer.
func work(node *raft.RawNode, disk *raft.MemoryStorage, answer object) {
	send, apply := []object{}, []object{}
	for node.HasReady() {
		ready := node.Ready()
		check(disk.Append(ready.Entries))
		if !raft.IsEmptyHardState(ready.HardState) {
			check(disk.SetHardState(ready.HardState))
		}
		if len(ready.Entries) > 0 || !raft.IsEmptyHardState(ready.HardState) {
			answer["store"] = contents(disk)
		}
		for _, m := range ready.Messages {
			send = append(send, object{"to": m.GetTo(), "message": translated(m)})
			answer["send"] = send
		}
		for _, entry := range ready.CommittedEntries {
			apply = append(apply, object{"index": entry.GetIndex(), "value": value(entry)})
			answer["apply"] = apply
		}
		node.Advance(ready)
	}
	status := node.BasicStatus()
	answer["role"] = strings.ToLower(strings.TrimPrefix(status.RaftState.String(), "State"))
	if status.RaftState == raft.StatePreCandidate { // it has not voted for itself yet
		answer["role"] = "follower"
	}
	answer["term"], answer["leader"] = status.GetTerm(), nil
	if status.Lead != raft.None {
		answer["leader"] = status.Lead
	}
	answer["last_log_index"], answer["commit_index"] = must(disk.LastIndex()), status.GetCommit()
}

func main() {
	var node *raft.RawNode
	var disk *raft.MemoryStorage
	in, out := json.NewDecoder(bufio.NewReader(os.Stdin)), json.NewEncoder(os.Stdout)
	for in.More() {
		var r request
		check(in.Decode(&r))
		answer := object{}
		switch r.Op {
		case "start":
			node, disk = start(r)
			answer = object{"tick_ms": 20, "offers": []string{"restart"}}
		case "timer":
			node.Tick()
		case "propose":
			_ = node.Propose(r.Value) // only a leader takes it
		case "message":
			m := &pb.Message{}
			check(proto.Unmarshal(r.Message.Protobuf, m))
			check(node.Step(m))
		}
		work(node, disk, answer)
		check(out.Encode(answer))
	}
}
