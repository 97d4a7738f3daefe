package verify

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/internal/task"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/state"
)

func (c *check) findAllowance() time.Duration {
	return clocks.FindAllowance(c.s.FeatureLevel, c.held.Lease())
}

// noteClock records the time that a node has reported between sent and got.
func (c *check) noteClock(n *state.Node, reported, sent, got time.Time) {
	if !reported.IsZero() {
		c.readings[n.UUID] = clocks.MakeReading(n.Name, reported, got, got.Sub(sent).Abs())
	}
}

// mayBeDueToClock reports whether a node whose clock is ahead would refuse with this error.
func mayBeDueToClock(err error) bool {
	return isMapStale(err) || cluster.CodeOf(err) == cluster.CodeNoCertificate
}

// askClocks reads the clocks of the nodes that have refused to report their state, and compares all.
func (c *check) askClocks(ctx context.Context, failed map[cluster.NodeID]error) {
	ctx, cancel := context.WithTimeout(ctx, c.scaleTimeout())
	defer cancel()
	var mu sync.Mutex
	refusing := slices.DeleteFunc(slices.Clone(c.listOnline()), func(n *state.Node) bool { return !mayBeDueToClock(failed[n.UUID]) })
	task.ForEach(refusing, task.Unlimited, func(_ int, n *state.Node) {
		sent := c.clock()
		if reported, err := c.ask.Clock(ctx, n.UUID); err == nil {
			mu.Lock()
			defer mu.Unlock()
			c.noteClock(n, reported, sent, c.clock())
		}
	})
	if _, ok := c.readings[c.s.Master]; !ok { // its noded knows better, because c.clock ignores an unconfirmed jump
		c.readings[c.s.Master] = clocks.Reading{Node: c.s.NameOf(c.s.Master)}
	}
	c.clockFindings = clocks.ListFindings(slices.Collect(maps.Values(c.readings)), c.findAllowance(), c.now)
	if len(c.readings) == 1 {
		c.clockFindings = health.ReportMasterLapse(c.s, c.now)
	}
	c.masterLead = c.measureMasterLead()
}

// checkClocks reports the clocks that differ from most others. The master's counts like any other.
func (c *check) checkClocks() {
	for _, shared := range c.clockFindings {
		severity := textform.VerifyWarning
		if shared.Severity == finding.Error {
			severity = textform.VerifyError
		}
		if len(shared.Subjects) == 0 {
			c.addFinding(severity, CodeNodeTime, "cluster", "", shared.Text).setRemedies(RepairNone, shared.Remedies...)
			continue
		}
		about := shared.Subjects[0]
		text := c.describeDivergence(c.s.NodeByName(cluster.Name(about.Name))) + "; " + about.Detail
		c.addFinding(severity, CodeNodeTime, "node", about.Name, text).setCause(shared.Text, about.Detail).setRemedies(RepairNone, shared.Remedies...)
	}
}

// compareWithMaster returns a node's reading relative to the master's wall clock; zero if there is none.
func (c *check) compareWithMaster(n *state.Node) clocks.Reading {
	r, ok := c.readings[n.UUID]
	if master := c.readings[c.s.Master]; ok {
		r.Offset -= master.Offset
		r.Error += master.Error
	}
	return r
}

// describeDivergence uses Ganeti's words if the clock differs from the master's.
func (c *check) describeDivergence(n *state.Node) string {
	if n == nil || !c.compareWithMaster(n).DiffersFrom(clocks.Reading{}, clocks.MinAllowance) {
		return "Node time diverges from the time of most nodes"
	}
	r := c.compareWithMaster(n)
	text := fmt.Sprintf("Node time diverges by at least %.1fs from master node time", (r.Offset.Abs() - r.Error).Seconds())
	if a := c.answers[n.UUID]; !a.Fresh && c.isClockAhead(n) {
		text += ", so that its candidate map is stale there"
	}
	return text
}

// isClockAhead reports whether an error of checkClocks explains why a node's map is stale.
func (c *check) isClockAhead(n *state.Node) bool {
	return c.readings[n.UUID].ExplainsStaleMap(c.s.FeatureLevel, c.held.Lease()) && c.clockFindings.FindWorst() == finding.Error
}

// measureMasterLead returns how far the master's clock is ahead of at least half of all clocks, or
// zero if that is within the allowance.
func (c *check) measureMasterLead() time.Duration {
	sorted := clocks.Compare(slices.Collect(maps.Values(c.readings)), c.findAllowance()).Readings
	if median := sorted[(len(sorted)-1)/2]; median.DiffersFrom(clocks.Reading{}, c.findAllowance()) {
		return max(-median.Offset, 0)
	}
	return 0
}

// readExpiryClock returns the time with which expiries are compared. A master that is ahead must not
// advise renewing what is valid on the other nodes.
func (c *check) readExpiryClock() time.Time { return c.clock().Add(-c.masterLead) }
