package wake

import (
	"sync/atomic"
	"time"
)

// To wake a sleeping process costs more processor time than most periodic checks do. So the
// loops of a daemon end their pauses at common ticks, and one wake-up serves all of them.

// tick is the distance between two ticks.
const tick = time.Second

// origin is the time of one tick; nil: pauses are not aligned.
var origin atomic.Pointer[time.Time]

// StartTicks makes Align work in this process. Only a daemon's main function calls it: the
// daemons that a test runs in one process must not depend on each other.
func StartTicks() { origin.Store(new(time.Now())) }

// ShiftTicks moves the ticks so that one of them is now. Call it when a library has started a
// ticker that cannot be aligned. It does nothing before StartTicks.
func ShiftTicks() {
	if origin.Load() != nil {
		StartTicks()
	}
}

// Align shortens a pause that begins now, by less than a second, so that it ends at a tick. It
// does not change a pause of less than a second. Use it for the longest time between two checks,
// not for a pause that must last.
func Align(d time.Duration) time.Duration {
	first := origin.Load()
	if first == nil || d < tick {
		return d
	}
	return d - (time.Since(*first)%tick+d%tick)%tick
}
