package noded

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// These constants tune the garbage collector. By default, Go lets the heap grow to twice its live size,
// which keeps collections rare while the heap is small. With an authorized_keys file of several
// megabytes, that would use too much memory, so GOGC is lowered when the live heap exceeds largeHeap.
const (
	largeHeap          = 16 << 20
	largeHeapGCPercent = 40
	defaultGCPercent   = 100
)

// adaptGCPercent sets GOGC according to the size of the live heap, and arranges to be called again
// after the next garbage collection. The parameter last is the current value of GOGC.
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
	// Run again after the next garbage collection, by attaching a cleanup to an unreachable object. The
	// object is a pointer because the runtime may batch a tiny pointer-free object into one allocation
	// with live objects, which would keep it from being collected.
	runtime.AddCleanup(new(*byte), adaptGCPercent, percent)
}
