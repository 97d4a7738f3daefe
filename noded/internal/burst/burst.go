// Package burst paces work that follows each map and for which no acknowledgement waits. In a burst
// of maps, as while many nodes join, that work is then done for few of them.
package burst

import (
	"time"

	"rolekey/candmap"
)

// The work grows with the roster, and so does the time between two rounds.
const (
	fewNodes    = 8 // need no pacing
	perNode     = 125 * time.Millisecond
	maxInterval = 5 * time.Second
)

// ChooseInterval returns the least time between two rounds.
func ChooseInterval(nodes int) time.Duration {
	return min(maxInterval, time.Duration(max(0, nodes-fewNodes))*perNode)
}

// Pacer belongs to one loop. The zero value is ready to use.
type Pacer struct{ last time.Time }

// ChoosePause returns how long the loop waits before its next round. That is least for a single map.
func (p *Pacer) ChoosePause(v *candmap.View, least time.Duration) time.Duration {
	if v.Roster == nil {
		return least
	}
	return p.reserveRound(len(v.Roster.Nodes()), least, time.Now())
}

func (p *Pacer) reserveRound(nodes int, least time.Duration, now time.Time) time.Duration {
	interval := ChooseInterval(nodes)
	pause := max(least, min(interval, p.last.Add(interval).Sub(now)))
	p.last = now.Add(pause)
	return pause
}
