package candmap

import "golang.org/x/sys/unix"

// bootClock is a clock that keeps running while the machine sleeps. On macOS, CLOCK_MONOTONIC does
// that.
const bootClock = unix.CLOCK_MONOTONIC
