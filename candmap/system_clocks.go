package candmap

import (
	"time"

	"golang.org/x/sys/unix"
)

// SystemClocks reads the machine's clocks (clock_gettime(2)): the wall clock, and the
// boot clock, which nobody can set and which also counts while the machine sleeps.
func SystemClocks() Clocks {
	var boot unix.Timespec
	if err := unix.ClockGettime(bootClock, &boot); err != nil {
		// This is not expected to happen: Linux has supported CLOCK_BOOTTIME since 2.6.39.
		return Clocks{Wall: time.Now()}
	}
	return Clocks{Wall: time.Now(), Boot: time.Duration(boot.Nano())}
}
