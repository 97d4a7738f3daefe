package noded

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// Go lets the heap grow to twice its live size before it collects. That keeps collections rare while the
// heap is small. With a key file of several megabytes, it takes too much memory from the machine.
const (
	largeHeap          = 16 << 20
	largeHeapGCPercent = 40
	defaultGCPercent   = 100
)

// adaptGCPercent sets GOGC by the size of the live heap, at once and after each collection. last is
// the value that GOGC has at the call.
func adaptGCPercent(last int) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	percent := defaultGCPercent
	metrics.Read(live)
	if live[0].Value.Uint64() > largeHeap {
		percent = largeHeapGCPercent
	}
	if percent != last {
		debug.SetGCPercent(percent)
	}
	// Nothing refers to the new object, so the next collection runs the cleanup. The object is a pointer,
	// because Go would put a small object without pointers into one allocation with live ones.
	runtime.AddCleanup(new(*byte), adaptGCPercent, percent)
}
