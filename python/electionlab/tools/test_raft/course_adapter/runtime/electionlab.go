// This file joins Go's runtime for one build. course.py lists the places that call it.

package runtime

import _ "unsafe"

// labSeed is the node's seed, which is not zero once the adapter has read it.
//
//go:linkname labSeed
var labSeed uint64

// How many numbers were drawn for the program, and for the order of timers and of select's cases.
var labDraws, labOrders uint64

// labNext is the generator SplitMix64.
//
//go:nosplit
func labNext(count *uint64) uint64 {
	*count++
	z := labSeed<<32 + *count*0x9e3779b97f4a7c15
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// How many mutexes the running goroutine has locked since it last waited.
var labLocks int

// The goroutines that were caught polling.
var labPollers [64]uint64

// labLocking puts a goroutine to sleep that polls without a pause, because time would never pass.
//
//go:linkname labLocking sync.labLocking
func labLocking() {
	gp := getg()
	poller := &labPollers[gp.goid%uint64(len(labPollers))]
	labLocks++
	if gp.bubble != nil && (labLocks > 100_000 || labLocks > 100 && *poller == gp.goid) {
		*poller = gp.goid
		timeSleep(5e6)
	}
}
