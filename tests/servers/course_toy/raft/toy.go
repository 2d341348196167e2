// Package raft is no Raft. It has the layout of 2020, and the habits that trouble a virtual clock.
// It does nothing until it is given a command, and reports by applying values.
package raft

import (
	crand "crypto/rand"
	"fmt"
	"math/rand"
	rand2 "math/rand/v2"
	"os"
	"sync"
	"time"

	"../labrpc"
)

type ApplyMsg struct {
	CommandValid bool
	Command      interface{}
	CommandIndex int
}

type Persister struct{}

func (*Persister) ReadRaftState() []byte { return nil }

type Raft struct {
	mu      sync.Mutex
	peers   []*labrpc.ClientEnd
	applied chan ApplyMsg
	flag    bool
}

var early = rand.New(rand.NewSource(time.Now().UnixNano()))

func init() {
	fmt.Println("this is not JSON")
	os.WriteFile("toy.log", nil, 0o644)
}

func Make(peers []*labrpc.ClientEnd, me int, _ *Persister, applied chan ApplyMsg) *Raft {
	return &Raft{peers: peers, applied: applied}
}

func (rf *Raft) GetState() (int, bool) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	return 0, false
}

func (rf *Raft) report(values ...interface{}) {
	for _, value := range values {
		rf.applied <- ApplyMsg{true, fmt.Sprint(value), 1}
	}
}

func (rf *Raft) Double(args int, reply *int) {
	time.Sleep(25 * time.Millisecond)
	*reply = 2 * args
}

func (rf *Raft) Start(command interface{}) (int, int, bool) {
	switch command {
	case 1:
		order, ready := "", make(chan int)
		close(ready)
		for range [30]int{} {
			select {
			case <-ready:
				order += "a"
			case <-ready:
				order += "b"
			}
		}
		keys := map[int]bool{}
		for key := 0; key < 30; key++ {
			keys[key] = true
		}
		var walk []int
		for key := range keys {
			walk = append(walk, key)
		}
		rf.report(rand.Int(), rand2.Int(), crand.Text(), early.Int(), time.Now().Unix())
		rf.report(order, walk)
	case 2:
		var pointers []*int
		for i := 0; i < 2; i++ {
			pointers = append(pointers, &i)
		}
		rf.report(pointers[0] == pointers[1])
	case 3:
		rf.mu.Lock()
		defer rf.mu.Unlock()
		var reply int
		ok := rf.peers[1].Call("Raft.Double", 21, &reply)
		rf.report(ok, reply)
	case 4:
		time.AfterFunc(50*time.Millisecond, func() { rf.flag = true })
		for done := false; !done; {
			rf.mu.Lock()
			done = rf.flag
			rf.mu.Unlock()
		}
		rf.report("polled")
	}
	return -1, -1, false
}
