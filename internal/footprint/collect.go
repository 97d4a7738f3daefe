// Package footprint keeps a daemon's garbage collection away from the time in which a map is
// enforced. That acts on the whole process, so only a main function turns it on.
package footprint

import (
	"runtime"
	"runtime/metrics"
	"sync/atomic"
	"time"
)

const (
	// collectPause is how long a daemon must have got no map before it collects early.
	collectPause = 350 * time.Millisecond
	// smallHeap is the largest heap that is collected early. A larger one has room for many maps.
	smallHeap = 32 << 20
)

// collector fires collectPause after the last call of CollectSoon; nil: early collection is off.
var collector atomic.Pointer[time.Timer]

// StartEarlyCollection makes CollectSoon take effect.
func StartEarlyCollection() { collector.Store(time.AfterFunc(collectPause, collectIfHalfFull)) }

// CollectSoon collects garbage after a moment of rest, if the next map might otherwise have to wait
// for that. On a small heap, a collection takes as long as enforcing a map, and every fifth map
// would start one. CollectSoon does not block.
func CollectSoon() {
	if timer := collector.Load(); timer != nil {
		timer.Reset(collectPause)
	}
}

func collectIfHalfFull() {
	if readHeap().isHalfFull() {
		runtime.GC()
	}
}

// heap has sizes in bytes.
type heap struct {
	live uint64 // after the last collection
	used uint64 // with the garbage since
	goal uint64 // at which the next collection must be done
}

func readHeap() heap {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/heap/goal:bytes"}}
	metrics.Read(s)
	return heap{s[0].Value.Uint64(), s[1].Value.Uint64(), s[2].Value.Uint64()}
}

// isHalfFull reports whether garbage fills half of the room that a small heap has until the runtime
// collects. The runtime begins at 70 % of the way to the goal, or later.
func (h heap) isHalfFull() bool {
	return h.live < h.goal && h.goal <= smallHeap && h.used >= h.live+(h.goal-h.live)*35/100
}
