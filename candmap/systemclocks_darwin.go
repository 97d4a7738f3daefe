package candmap

import "golang.org/x/sys/unix"

// On macOS, this clock also counts while the machine sleeps.
const bootClock = unix.CLOCK_MONOTONIC
