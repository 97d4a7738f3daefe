package noded

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// Go lets the heap grow to twice its live size before it collects. That keeps collections rare while the
// heap is small. With a key file of several megabytes it would take a hundred more from the machine.
const (
	largeHeap          = 16 << 20
	largeHeapGCPercent = 40
	defaultGCPercent   = 100
)

// adaptGCPercent sets GOGC by the size of the live heap, at once and after each collection. last is
// its present value.
func adaptGCPercent(last int) {
	live, percent := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}, defaultGCPercent
	if metrics.Read(live); live[0].Value.Uint64() > largeHeap {
		percent = largeHeapGCPercent
	}
	if percent != last {
		debug.SetGCPercent(percent)
	}
	// The object is garbage at once. It is a pointer, so that it shares no allocation with a live one.
	runtime.AddCleanup(new(*byte), adaptGCPercent, percent)
}
