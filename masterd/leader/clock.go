package leader

import (
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// clock gives the time for maps and beacons. A majority of the voters must confirm it, by
// signing a beacon, before anything is committed: no voter signs a map with a time in the
// future. Once confirmed, the clock follows the monotonic clock if the wall clock jumps.
type clock struct {
	wall func() time.Time

	mu sync.Mutex
	at time.Time // the time that was confirmed last; zero: none
	on time.Time // when it was confirmed, with a monotonic reading
}

func newClock(wall func() time.Time) *clock { return &clock{wall: wall} }

// drift is how far the wall clock may be from the confirmed clock and still be used: readTime
// follows slow corrections, but not jumps.
const drift = candmap.MaxSkew / 2

// readTime returns the wall clock's time, unless it has jumped since a majority
// confirmed it.
func (c *clock) readTime() time.Time { return c.listTimes()[0] }

// listTimes returns the result of readTime, and then the wall clock's time if that has jumped. The
// jump may have corrected a clock that was wrong when it was confirmed.
func (c *clock) listTimes() []time.Time {
	wall := c.wall()
	c.mu.Lock()
	defer c.mu.Unlock()
	if run := c.at.Add(time.Since(c.on)); !c.at.IsZero() && wall.Sub(run).Abs() > drift {
		return []time.Time{run, wall}
	}
	return []time.Time{wall}
}

// noteConfirmed notes that a majority has confirmed a clock that shows t at this moment.
func (c *clock) noteConfirmed(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at, c.on = t, time.Now()
}

// checkConfirmed fails if no majority has confirmed the clock within the limit.
func (c *clock) checkConfirmed(limit time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.at.IsZero() || time.Since(c.on) > limit {
		return cluster.Errorf(cluster.CodeNoQuorum, "a majority of the voters has not confirmed this master's clock for %s", limit).
			WithHint("compare the clocks of the candidates, and see that a majority of them is up")
	}
	return nil
}
