//go:build go1.26

// Package tester stands in for the course's test framework, of which a Raft needs only a disk.
package tester

// clone never returns nil, like the course's.
func clone(data []byte) []byte { return append([]byte{}, data...) }

// Persister is a node's disk. It needs no lock, because only one goroutine runs at a time.
type Persister struct{ state, snapshot []byte }

func MakePersister() *Persister            { return &Persister{} }
func (p *Persister) ReadRaftState() []byte { return clone(p.state) }
func (p *Persister) RaftStateSize() int    { return len(p.state) }
func (p *Persister) ReadSnapshot() []byte  { return clone(p.snapshot) }
func (p *Persister) SnapshotSize() int     { return len(p.snapshot) }

func (p *Persister) Save(state, snapshot []byte) {
	p.state, p.snapshot = clone(state), clone(snapshot)
}

// A solution may annotate the course's timeline, which does not exist here.

func Annotate(...any)                  {}
func AnnotateContinuous(...any)        {}
func AnnotateContinuousColor(...any)   {}
func AnnotateContinuousEnd(...any)     {}
func AnnotateInfo(...any)              {}
func AnnotateInfoInterval(...any)      {}
func AnnotateInterval(...any)          {}
func AnnotateIntervalColor(...any)     {}
func AnnotatePoint(...any)             {}
func AnnotatePointColor(...any)        {}
func PostAnnotatorInfoInterval(...any) {}
func GetAnnotateTimestamp() int64      { return 0 }
func GetAnnotatorTimestamp() int64     { return 0 }
