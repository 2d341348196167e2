//go:build go1.26

//go:debug asynctimerchan=0
//go:debug randseednop=0

// Puts an unchanged solution of MIT's course 6.5840 behind the line protocol. It uses only Make,
// Start, GetState, Snapshot, the RPC handlers, the persister and the channel of applied entries.
//
// testing/synctest supplies the virtual clock. One goroutine runs at a time and none is preempted,
// so the adapter needs no locks.
package main

import (
	"bytes"
	"encoding/base64"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	labrpc "LABRPC"
	solution "SOLUTION"
)

const (
	tickMs     = 10
	rpcTimeout = 2 * time.Second
)

type sent struct {
	To      int    `json:"to"`
	Message object `json:"message"`
}

type applied struct {
	Index int `json:"index"`
	Value any `json:"value"`
}

type answer struct {
	Role         string    `json:"role"`
	Term         int       `json:"term"`
	LastLogIndex int       `json:"last_log_index,omitzero"`
	Send         []sent    `json:"send,omitzero"`
	Store        *disk     `json:"store,omitzero"`
	Apply        []applied `json:"apply,omitzero"`
	TickMs       int       `json:"tick_ms,omitzero"`
	ElectionOnly bool      `json:"election_only,omitzero"`
	Blocks       bool      `json:"blocks,omitzero"` // only for the probe
	Lacks        string    `json:"lacks,omitzero"`  // a field of ApplyMsg, which ends the probe
}

type disk struct {
	State    []byte      `json:"state"`
	Snapshot []byte      `json:"snapshot"`
	Values   map[int]int `json:"values,omitempty"` // by index, with 0 for a no-op, if it renumbers
}

type node struct {
	raft      interface{ GetState() (int, bool) }
	persister interface{ ReadRaftState() []byte }
	disk      disk
	next      answer
	answers   int
	received  object // the latest request
	waiting   map[string]chan []byte
	calls     int
	asking    bool // whether GetState is running
	term      int
	leads     bool
	// The last term in which it asked for votes, and the last of which it knows a leader.
	campaign, decided int
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// pack returns the field "wire" of a message: the call's name, the method, and the struct as gob.
func pack(id, method string, v any) string {
	var data bytes.Buffer
	must(gob.NewEncoder(&data).Encode(v))
	return id + " " + method + " " + base64.StdEncoding.EncodeToString(data.Bytes())
}

func unpack(data []byte, into any) { must(gob.NewDecoder(bytes.NewReader(data)).Decode(into)) }

func (n *node) start() {
	start := labrpc.Start
	must(json.Unmarshal(start.Stored, &n.disk))
	peers := make([]*labrpc.ClientEnd, start.Nodes)
	for i := range peers {
		peers[i] = &labrpc.ClientEnd{Node: i + 1, Send: n.call}
	}
	// The types of the persister and of the channel have moved between the years.
	construct := reflect.ValueOf(solution.Make)
	persister := reflect.New(construct.Type().In(2).Elem())
	n.persister = persister.Interface().(interface{ ReadRaftState() []byte })
	for _, name := range []string{"Save", "SaveStateAndSnapshot"} {
		if save := persister.MethodByName(name); save.IsValid() && n.disk.State != nil {
			save.Interface().(func([]byte, []byte))(n.disk.State, n.disk.Snapshot)
		}
	}
	channel := reflect.MakeChan(reflect.ChanOf(reflect.BothDir, construct.Type().In(3).Elem()), 0)
	go func() {
		for message := range channel.Seq() {
			if fields := flat(message, "", object{}); fields[".CommandValid"] == true {
				index := n.number(fields, "CommandIndex", "CommandIdx", "CommandId", "Index")
				n.noteValuesUpTo(fields[".Command"])
				n.next.Apply = append(n.next.Apply, applied{n.place(index), fields[".Command"]})
				n.takeSnapshot(index)
			} else if fields[".SnapshotValid"] == true {
				n.installSnapshot(fields, reflect.Indirect(message).FieldByName("Snapshot"))
			}
		}
	}()
	made := construct.Call([]reflect.Value{
		reflect.ValueOf(peers), reflect.ValueOf(start.Node - 1), persister, channel,
	})
	n.raft = made[0].Interface().(interface{ GetState() (int, bool) })
}

// number returns a field of ApplyMsg, which some solutions have renamed.
func (n *node) number(fields object, names ...string) int {
	for _, name := range names {
		if value, found := fields["."+name].(float64); found {
			return int(value)
		}
	}
	n.next.Lacks = names[0]
	return 0
}

// takeSnapshot asks for a snapshot at the same indexes as the course's tester. The judge checks the
// applied values, so it holds only its index, and what a receiver needs in order to renumber.
func (n *node) takeSnapshot(index int) {
	raft, can := n.raft.(interface{ Snapshot(int, []byte) })
	if can && (settings.Snapshots && index%10 == 9 || settings.Probe && index == 19) {
		var data bytes.Buffer
		values, out := []int{}, gob.NewEncoder(&data)
		for at := 1; settings.Renumbered && at <= n.place(index); at++ {
			values = append(values, n.disk.Values[at])
		}
		must(errors.Join(out.Encode(index), out.Encode(values)))
		raft.Snapshot(index, data.Bytes())
	}
}

// installSnapshot handles a snapshot on the channel. In 2021 and 2022, the service confirmed it.
func (n *node) installSnapshot(fields object, snapshot reflect.Value) {
	term := n.number(fields, "SnapshotTerm")
	index := n.number(fields, "SnapshotIndex", "SnapshotIdx", "SnapshotId")
	if snapshot.Kind() != reflect.Slice {
		n.next.Lacks = "Snapshot"
	}
	if n.next.Lacks != "" {
		return
	}
	data := snapshot.Bytes()
	raft, confirms := n.raft.(interface{ CondInstallSnapshot(int, int, []byte) bool })
	if confirms && !raft.CondInstallSnapshot(term, index, data) {
		return
	}
	takenAt, values, in := 0, []int{}, gob.NewDecoder(bytes.NewReader(data))
	if errors.Join(in.Decode(&takenAt), in.Decode(&values)) != nil && index > 0 {
		panic(fmt.Sprint("the service got an empty or damaged snapshot for index ", index))
	} else if takenAt != max(index, 0) {
		panic(fmt.Sprint("the service got its snapshot of index ", takenAt, " for index ", index))
	}
	for i, value := range values {
		n.disk.Values[i+1], n.next.Store = value, &n.disk
	}
}

// call is the solution's ClientEnd.Call.
func (n *node) call(to int, method string, args, reply any) bool {
	n.calls++
	// The seed keeps the replies to an earlier process apart.
	id, back := fmt.Sprint(labrpc.Start.Seed, ".", n.calls), make(chan []byte, 1)
	n.waiting[id] = back
	defer delete(n.waiting, id)
	method = method[strings.LastIndex(method, ".")+1:]
	message, _ := readRequest(method, args)
	n.send(to, message, pack(id, method, args))
	if term, _ := message["term"].(int); message["kind"] == "RequestVote" {
		n.campaign = max(n.campaign, term)
	} else if fromLeader(message) && term >= n.term {
		n.noteValues(message)
		if n.asking {
			n.term, n.leads = term, true
		}
	}
	timeout := time.NewTimer(rpcTimeout)
	defer timeout.Stop()
	select {
	case data := <-back:
		unpack(data, reply)
		return true
	case <-timeout.C:
		return false
	}
}

func fromLeader(message object) bool {
	return message["kind"] == "AppendEntries" || message["kind"] == "Heartbeat"
}

// receive passes a reply to its caller, or a request to its handler.
func (n *node) receive(from int, wire string) {
	parts := strings.Split(wire, " ")
	id, method := parts[0], parts[1]
	data, err := base64.StdEncoding.DecodeString(parts[2])
	must(err)
	if method == "" {
		if back, awaited := n.waiting[id]; awaited {
			back <- data
		}
		return
	}
	handler := reflect.ValueOf(n.raft).MethodByName(method)
	if !handler.IsValid() {
		panic("the solution calls " + method + ", but has no such exported method")
	}
	args, reply := reflect.New(handler.Type().In(0)), reflect.New(handler.Type().In(1).Elem())
	unpack(data, args.Interface())
	request, how := readRequest(method, args.Interface())
	n.received = request
	handler.Call([]reflect.Value{args.Elem(), reply})
	message := readReply(request, how, reply.Interface())
	if fromLeader(request) {
		n.decided = max(n.decided, request["term"].(int))
	}
	if message["success"] == true {
		n.noteValues(request)
	}
	n.send(from, message, pack(id, "", reply.Interface()))
}

func (n *node) send(to int, message object, wire string) {
	if message["wire"] = wire; to == labrpc.Start.Node {
		go n.receive(to, wire)
	} else {
		n.next.Send = append(n.next.Send, sent{to, message})
	}
}

func (n *node) propose(value int) {
	start := reflect.ValueOf(n.raft).MethodByName("Start")
	asked := n.answers
	results := start.Call([]reflect.Value{reflect.ValueOf(value)})
	// If Start had to wait, the log may have grown further.
	if results[2].Bool() && n.answers == asked && !settings.Renumbered {
		n.next.LastLogIndex = max(int(results[0].Int()), 0)
	}
}

// noteValues remembers where the values of a sent or accepted request are in the log.
func (n *node) noteValues(request object) {
	before, known := request["prev_log_index"].(int)
	if entries, _ := request["entries"].([]object); settings.Renumbered && known {
		for i, entry := range entries {
			value, _ := entry["value"].(int)
			if noted, known := n.disk.Values[before+1+i]; !known || noted != value {
				n.disk.Values[before+1+i], n.next.Store = value, &n.disk
			}
		}
	}
}

// noteValuesUpTo covers a handler that applies an entry of its request before it has replied.
func (n *node) noteValuesUpTo(command any) {
	entries, _ := n.received["entries"].([]object)
	for i, entry := range entries {
		if value, _ := entry["value"].(int); value != 0 && command == float64(value) {
			n.noteValues(object{"prev_log_index": n.received["prev_log_index"], "entries": entries[:i+1]})
		}
	}
}

// place returns an entry's index in the log. If the solution renumbers, that adds the no-ops.
func (n *node) place(index int) int {
	for at := 1; at <= index; at++ {
		if noted, known := n.disk.Values[at]; known && noted == 0 {
			index++
		}
	}
	return index
}

// finish lets all goroutines run until they wait, and returns what happened.
func (n *node) finish() answer {
	synctest.Wait()
	// GetState has to wait if the solution holds its mutex while it sleeps or calls.
	if !n.asking {
		n.asking = true
		go func() {
			n.term, n.leads = n.raft.GetState()
			n.asking = false
		}()
		synctest.Wait()
	}
	a := n.next
	n.next = answer{}
	n.answers++
	for _, s := range a.Send {
		if term, _ := s.Message["term"].(int); n.asking && term > n.term &&
			!strings.HasPrefix(s.Message["kind"].(string), "PreVote") {
			n.term, n.leads = term, fromLeader(s.Message)
		}
	}
	a.Role, a.Term, a.Blocks = "follower", n.term, n.asking && settings.Probe
	if n.leads {
		a.Role, n.decided = "leader", n.term
	} else if n.campaign == n.term && n.decided < n.term {
		a.Role = "candidate"
	}
	slices.SortStableFunc(a.Send, func(x, y sent) int { return x.To - y.To })
	state, snapshot := n.persister.ReadRaftState(), n.disk.Snapshot
	if p, ok := n.persister.(interface{ ReadSnapshot() []byte }); ok {
		snapshot = p.ReadSnapshot()
	}
	if !bytes.Equal(state, n.disk.State) || !bytes.Equal(snapshot, n.disk.Snapshot) {
		n.disk.State, n.disk.Snapshot, a.Store = state, snapshot, &n.disk
	}
	return a
}

func serve(*testing.T) {
	start := labrpc.Start
	// Solutions seed from the clock, in seconds or in nanoseconds.
	time.Sleep(time.Duration(start.Seed%100_000_007) * (time.Second + 1))
	rand.Seed(int64(start.Seed))
	n := &node{waiting: map[string]chan []byte{}, disk: disk{Values: map[int]int{}}}
	n.start()
	began := time.Now()
	first := n.finish()
	first.TickMs, first.ElectionOnly = tickMs, settings.ElectionOnly
	must(labrpc.Out.Encode(first))
	for work := 0; ; work++ {
		var request struct {
			Op          string
			NowMs       float64 `json:"now_ms"`
			From, Value int
			Message     struct{ Wire string }
		}
		if labrpc.In.Decode(&request) != nil {
			os.Exit(0)
		}
		switch request.Op {
		case "timer":
			passed := time.Duration((request.NowMs - start.NowMs) * 1e6).Round(time.Microsecond)
			time.Sleep(time.Until(began.Add(passed)))
		case "message":
			go n.receive(request.From, request.Message.Wire)
		case "propose":
			go n.propose(request.Value)
		}
		a := n.finish()
		must(labrpc.Out.Encode(a))
		if work += 10 * len(a.Send); work > 3000 {
			work = 0
			runtime.GC()
		}
	}
}

func main() {
	text, err := os.ReadFile(os.Args[1])
	must(err)
	must(json.Unmarshal(text, &settings))
	// The collector would reorder the goroutines, so it runs only between two requests.
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(200 << 20)
	run := func(t *testing.T) { synctest.Test(t, serve) }
	all := func(string, string) (bool, error) { return true, nil }
	testing.Main(all, []testing.InternalTest{{Name: "Node", F: run}}, nil, nil)
}
