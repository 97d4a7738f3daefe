package task

import (
	"sync/atomic"
	"time"
)

// Waking a sleeping process costs more processor time than most periodic checks do. The loops of a
// daemon therefore align their timers to common ticks, so that one wake-up serves all of them.

// tick is the interval between the common wake-up times to which Align aligns timers.
const tick = time.Second

// origin is the reference time from which ticks are counted. While it is nil, Align leaves durations
// unchanged.
var origin atomic.Pointer[time.Time]

// StartTicks enables Align for the whole process. Only a daemon's main function calls StartTicks. Tests
// run several daemons in one process, and the timers of these daemons must stay independent.
func StartTicks() { origin.Store(new(time.Now())) }

// ShiftTicks moves the common ticks so that one falls on the current time. Call it right after a
// library has started a ticker that cannot be aligned, so that the other timers align with that ticker.
// It does nothing before StartTicks.
func ShiftTicks() {
	if origin.Load() != nil {
		StartTicks()
	}
}

// Align shortens the delay d by less than a second. Measured from the time of the call, the shortened
// delay ends at one of the wake-up times that the process's loops share. Align returns d unchanged if d
// is less than a second, or if StartTicks has not been called. Use Align for the maximum interval
// between two checks, not for a delay that must last at least d.
func Align(d time.Duration) time.Duration {
	first := origin.Load()
	if first == nil || d < tick {
		return d
	}
	return d - (time.Since(*first)%tick+d%tick)%tick
}
