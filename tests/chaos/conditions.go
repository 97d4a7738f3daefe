package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
)

// slowestSync is the longest sync with which G11 promises an election.
const slowestSync = 500 * time.Millisecond

// conditions are what a random run has beside its commands and faults. They have random choices of their
// own, so a recorded seed replays its run with the zero value.
type conditions struct {
	syncs            []time.Duration // of each node; nil: all disks are fast
	masterFault      FaultKind       // forces an election on the slow disks
	failoverByMaster bool
	kills            *rand.Rand // chooses the kills that hit masterd alone; nil: none does
}

// addConditions gives each second seed slow disks, and each third failover-by=master.
func (p *Plan) addConditions() *Plan {
	dice := p.dice(actorConditions)
	p.kills = dice
	p.failoverByMaster = p.Seed%3 == 1
	if p.Seed%2 == 1 {
		return p
	}

	// The first three nodes begin as the voters. They get both extremes, and a time between them.
	first := dice.IntN(3)
	for node := range p.Nodes {
		choices := []time.Duration{0, slowestSync, time.Duration(dice.Int64N(int64(slowestSync)))}
		p.syncs = append(p.syncs, choices[(first+node)%len(choices)])
	}
	p.masterFault = pick(dice, []FaultKind{Cut, Kill, stopMasterd})
	return p
}

func (c *conditions) hasSlowDisks() bool { return c.syncs != nil }

// allowForDisks extends a time that depends on writes, and of which G11 promises nothing.
func (c *conditions) allowForDisks(d time.Duration) time.Duration {
	if c.hasSlowDisks() {
		return 3 * d
	}
	return d
}

// varyFault turns half of the kills of all daemons into a stop of masterd alone.
func (c *conditions) varyFault(kind FaultKind) FaultKind {
	if kind == Kill && c.kills != nil && c.kills.IntN(2) == 0 {
		return stopMasterd
	}
	return kind
}

// setFailoverBy sets failover-by=master if the plan says so.
func (c *client) setFailoverBy(ctx context.Context) error {
	if !c.plan.failoverByMaster {
		return nil
	}

	c.record.note(fmt.Sprintf("%9.3f failover-by=master", c.world.Now().Seconds()), "failover-by=master")
	return c.insist(ctx, command{
		key:   "failover-by",
		value: "master",
		verb:  http.MethodPut,
		path:  "/2/modify",
		body:  wire.ClusterModify{FailoverBy: new(cluster.FailoverByMaster)},
	})
}

// slowDownDisks gives the disks the speed of the plan, unless they have it. Their nodes count as healthy.
func (r *Run) slowDownDisks() {
	for node, each := range r.plan.syncs {
		if each == 0 || r.slowDisks[node] != nil {
			continue
		}

		text := fmt.Sprintf("%9.3f each sync of [%d] takes %.3f s", r.world.Now().Seconds(), node, each.Seconds())
		end := r.world.Inflict(Fault{Kind: slowSyncs, Nodes: []int{node}, Size: each.Seconds()})
		if end == nil {
			r.record.note(text+": left out", "slow disks left out")
			continue
		}
		r.slowDisks[node] = end
		r.record.note(text, "slow disks")
	}
}

// speedUpDisks undoes slowDownDisks.
func (r *Run) speedUpDisks() {
	for _, end := range r.slowDisks {
		end()
	}
	clear(r.slowDisks)
}
