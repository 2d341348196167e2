// Package raftapi has the types through which a service uses a Raft.
package raftapi

type Raft interface {
	Start(command any) (index, term int, leads bool)
	GetState() (term int, leads bool)
}

type ApplyMsg struct {
	CommandValid bool
	Command      any
	CommandIndex int

	SnapshotValid               bool
	Snapshot                    []byte
	SnapshotTerm, SnapshotIndex int
}
