package candmaptest

import (
	"sync"
	"time"

	"rolekey/candmap"
)

// Clock is a fake wall clock and boot clock that move only when the test moves them. Create it with
// NewClock.
type Clock struct {
	mu sync.Mutex
	c  candmap.Clocks
}

// NewClock returns a Clock whose wall clock shows Epoch0 and whose boot clock shows one hour.
func NewClock() *Clock {
	return &Clock{c: candmap.Clocks{Wall: Epoch0, Boot: time.Hour}}
}

// Now reads both clocks.
func (c *Clock) Now() candmap.Clocks {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.c
}

// Advance moves both clocks forward by d.
func (c *Clock) Advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.c.Wall, c.c.Boot = c.c.Wall.Add(d), c.c.Boot+d
}

// SetWall sets the wall clock, as an administrator or an attacker may.
func (c *Clock) SetWall(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.c.Wall = t
}

// Reboot resets the boot clock to zero.
func (c *Clock) Reboot() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.c.Boot = 0
}
