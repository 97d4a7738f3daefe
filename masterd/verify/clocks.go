package verify

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/internal/task"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

func (c *check) findAllowance() time.Duration {
	return clocks.FindAllowance(c.s.FeatureLevel, c.held.Lease())
}

// recordClock records a reading of n's clock. reported is the time in the node's answer, and is ignored
// if zero. sent and got are the local times at which the call began and ended.
func (c *check) recordClock(n *state.Node, reported, sent, got time.Time) {
	if !reported.IsZero() {
		c.readings[n.UUID] = clocks.MakeReading(n.Name, reported, got, got.Sub(sent).Abs())
	}
}

// mayBeDueToClock reports whether err is one of the errors with which a node refuses calls when its
// clock is ahead.
func mayBeDueToClock(err error) bool {
	return isMapStale(err) || cluster.CodeOf(err) == cluster.CodeNoCertificate
}

// askClocks compares the clocks of the nodes and stores the findings in c. Most nodes have already
// reported their time when they were queried for their state. The parameter failed holds the errors
// of those queries. If an error suggests a wrong clock, askClocks first reads that node's clock
// with a separate call.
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
			c.recordClock(n, reported, sent, c.clock())
		}
	})

	if _, ok := c.readings[c.s.Master]; !ok {
		// The master's own noded has not reported its time, so assume that the master's wall clock
		// equals c.clock. This is only a fallback, because c.clock does not follow a jump of the wall
		// clock immediately.
		c.readings[c.s.Master] = clocks.Reading{Node: c.s.NameOf(c.s.Master)}
	}

	c.clockFindings = clocks.ListFindings(slices.Collect(maps.Values(c.readings)), c.findAllowance(), c.now)
	if len(c.readings) == 1 {
		c.clockFindings = health.ReportMasterLapse(c.s, c.now)
	}
	c.masterLead = c.measureMasterLead()
}

// checkClocks reports the nodes whose clocks differ from most other clocks. The master's clock gets no
// special weight.
func (c *check) checkClocks() {
	for _, shared := range c.clockFindings {
		severity := textform.VerifyWarning
		if shared.Severity == finding.Error {
			severity = textform.VerifyError
		}

		if len(shared.Subjects) == 0 {
			c.addFinding(severity, wire.CodeNodeTime, "cluster", "", shared.Text).setRemedies(RepairNone, shared.Remedies...)
			continue
		}

		about := shared.Subjects[0]
		text := c.describeDivergence(c.s.NodeByName(cluster.Name(about.Name))) + "; " + about.Detail
		c.addFinding(severity, wire.CodeNodeTime, "node", about.Name, text).setCause(shared.Text, about.Detail).setRemedies(RepairNone, shared.Remedies...)
	}
}

// compareWithMaster returns the reading of n's clock relative to the master's wall clock. It returns
// the zero Reading if n's clock was not read.
func (c *check) compareWithMaster(n *state.Node) clocks.Reading {
	r, ok := c.readings[n.UUID]
	if master := c.readings[c.s.Master]; ok {
		r.Offset -= master.Offset
		r.Error += master.Error
	}
	return r
}

// describeDivergence returns the message for a node whose clock is wrong. It uses Ganeti's wording if
// the clock differs from the master's, and otherwise says that it differs from most nodes.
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

// isClockAhead reports whether a wrong clock explains why n's map is stale, so that the stale map needs
// no finding of its own. The node's clock must be far enough ahead, and the findings about clocks must
// include an error.
func (c *check) isClockAhead(n *state.Node) bool {
	return c.readings[n.UUID].ExplainsStaleMap(c.s.FeatureLevel, c.held.Lease()) && c.clockFindings.FindWorst() == finding.Error
}

// measureMasterLead returns how far the master's clock is ahead of the median of all clocks. It returns
// zero if the master is not ahead by more than the allowed clock difference.
func (c *check) measureMasterLead() time.Duration {
	sorted := clocks.Compare(slices.Collect(maps.Values(c.readings)), c.findAllowance()).Readings
	if median := sorted[(len(sorted)-1)/2]; median.DiffersFrom(clocks.Reading{}, c.findAllowance()) {
		return max(-median.Offset, 0)
	}
	return 0
}

// readExpiryClock returns the current time for expiry checks: the master's time, minus its lead over
// the other nodes. A master whose clock is ahead would otherwise advise renewing credentials that the
// other nodes still accept.
func (c *check) readExpiryClock() time.Time { return c.clock().Add(-c.masterLead) }
