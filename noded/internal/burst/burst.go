// Package burst rate-limits background work that each new map triggers, but that the map's
// acknowledgement does not wait for. When maps arrive in a burst, for example while many nodes join,
// the work then runs for only a few of them.
package burst

import (
	"time"

	"rolekey/candmap"
)

// The work after a new map grows with the number of nodes, so the minimum interval between two runs
// grows too.
const (
	fewNodes    = 8 // clusters up to this size are not rate-limited
	perNode     = 125 * time.Millisecond
	maxInterval = 5 * time.Second
)

// ChooseInterval returns the minimum interval between two runs of the rate-limited work, in a cluster
// with the given number of nodes.
func ChooseInterval(nodes int) time.Duration {
	return min(maxInterval, time.Duration(max(0, nodes-fewNodes))*perNode)
}

// Pacer spaces out the iterations of one loop. It must not be shared between loops. The zero value is
// ready to use.
type Pacer struct{ last time.Time }

// ChoosePause returns how long the loop should wait before it handles the new view v. After a quiet
// period the delay equals least. During a burst of maps it grows as needed to keep iterations
// ChooseInterval apart.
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
