//go:build go1.26

// Package labrpc stands in for the course's RPC package. All packages of the solution import it,
// so it seeds the random numbers before they initialize their variables.
package labrpc

import (
	"bufio"
	crand "crypto/rand"
	"encoding/json"
	"math/rand"
	"os"
	"path/filepath"
	_ "unsafe"
)

// ClientEnd is the connection to one peer.
type ClientEnd struct {
	Node int
	Send func(to int, method string, args, reply any) bool
}

// Call sends a request and waits. It returns false if no reply came.
func (e *ClientEnd) Call(method string, args, reply any) bool {
	return e.Send(e.Node, method, args, reply)
}

// The adapter's ends of the line protocol, and its first request.
var (
	In    = json.NewDecoder(bufio.NewReader(os.Stdin))
	Out   = json.NewEncoder(os.Stdout)
	Start struct {
		NowMs             float64 `json:"now_ms"`
		Node, Nodes, Seed int
		Stored            json.RawMessage
	}
)

//go:linkname seed runtime.labSeed
var seed uint64

func init() {
	os.Stdout = os.Stderr
	// Log files of the solution must not land in the student's folder.
	if err := os.Chdir(filepath.Dir(os.Args[0])); err != nil {
		panic(err)
	}
	if In.Decode(&Start) != nil {
		os.Exit(0)
	}
	seed = uint64(Start.Seed) + 1
	crand.Reader = rand.New(rand.NewSource(int64(seed)))
}
