package candmap

import (
	"time"
)

// This file rate-limits the background work that follows each new map. The node acknowledges a map
// without waiting for this work. When maps arrive in a burst, for example while many nodes join, the
// work runs for only a few of the maps.

// The work after a new map grows with the number of nodes, so the minimum interval between two runs
// grows too.
const (
	fewNodes    = 8 // clusters up to this size are not rate-limited
	perNode     = 125 * time.Millisecond
	maxInterval = 5 * time.Second
)

// ChoosePaceInterval returns the minimum interval between two runs of the rate-limited work, in a cluster
// with the given number of nodes.
func ChoosePaceInterval(nodes int) time.Duration {
	return min(maxInterval, time.Duration(max(0, nodes-fewNodes))*perNode)
}

// Pacer spaces out the iterations of one loop. It must not be shared between loops. The zero value is
// ready to use.
type Pacer struct{ last time.Time }

// ChoosePause returns how long the calling loop should wait before it handles the new view v. The
// parameter least is the minimum delay, which applies after a quiet period. During a burst of maps,
// the delay grows so that iterations are separated by the interval from ChoosePaceInterval.
func (p *Pacer) ChoosePause(v *View, least time.Duration) time.Duration {
	if v.Roster == nil {
		return least
	}
	return p.reserveRound(len(v.Roster.Nodes()), least, time.Now())
}

func (p *Pacer) reserveRound(nodes int, least time.Duration, now time.Time) time.Duration {
	interval := ChoosePaceInterval(nodes)
	pause := max(least, min(interval, p.last.Add(interval).Sub(now)))
	p.last = now.Add(pause)
	return pause
}
