package verify

import (
	"context"
	"fmt"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/task"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// askVersions queries the release of each online node's noded, and stores the replies in c.versions.
// The parameter failed holds the errors of an earlier query. Nodes that timed out in that query are
// skipped.
func (c *check) askVersions(ctx context.Context, failed map[cluster.NodeID]error) {
	c.versions = map[cluster.NodeID]rpc.VersionReply{}
	ctx, cancel := context.WithTimeout(ctx, c.scaleTimeout())
	defer cancel()
	for _, r := range task.Collect(c.listNotTimedOut(failed), task.Unlimited, func(n *state.Node) (rpc.VersionReply, error) {
		return c.ask.VersionAt(ctx, rpc.Target{Node: n.UUID, Daemon: rpc.Noded})
	}) {
		if r.Err == nil {
			c.versions[r.Item.UUID] = r.Value
		}
	}
}

// reportTooOld reports a node that the master does not query, because its release is too old. err is the
// refusal of the query. The node has no entry in c.answers, so no check runs on it, and the run counts it
// as missed.
func (c *check) reportTooOld(n *state.Node, err error) {
	c.reportNode(n, wire.CodeNodeVersion, "it is not checked: %s", extractMessage(err)).
		setCondition(health.TooOld).
		setCause(health.TooOld.Describe().Text, "").
		setRemedies(RepairNone, health.TooOld.ListRemedies(n)...)
	c.outdated[n.UUID], c.rejectedByPeers[n.UUID] = true, true
}

// reportOutdated adds an error and returns true if n runs a release that is too old for the cluster's
// state. It also marks the node as outdated, because the old release explains why the node does not
// apply the map or take part in raft.
func (c *check) reportOutdated(n *state.Node) bool {
	v, answered := c.versions[n.UUID]
	var f *Finding
	remedies := []finding.Remedy{giveAdvice("upgrade %s: %s", n.Name, cluster.NewerDataHint)}

	switch masterd := c.answers[n.UUID].MasterdNeedsUpgrade; {
	case answered && v.Features < c.s.FeatureLevel:
		f = c.reportNode(n, wire.CodeNodeVersion, "its release, %.60s, knows feature level %d, and the cluster is at level %d: %s",
			v.Software, v.Features, c.s.FeatureLevel, cluster.NewerDataAdvice)
	case v.NeedsUpgrade:
		f = c.reportNode(n, wire.CodeNodeVersion, "its candidate map or roster is from a newer release than its own, %.60s: %s", v.Software, cluster.NewerDataAdvice)
	case masterd != "":
		f = c.reportNode(n, wire.CodeNodeVersion, "its masterd does not run: %s", masterd).
			setCause("its masterd does not run", masterd)
		remedies = append(remedies, health.AdviseNewCopy(c.s, n, "if it runs that release already")...)
	default:
		return false
	}

	f.setRemedies(RepairNone, remedies...)
	c.outdated[n.UUID], c.rejectedByPeers[n.UUID] = true, true
	return true
}

// reportHolds reports the nodes that have a hold-feature-level file. Such a file keeps the cluster from
// raising its feature level. The report is a warning if this release supports a higher level than the
// cluster uses, and a notice otherwise.
func (c *check) reportHolds() {
	var holders, silent []string
	for _, n := range c.s.SortedNodes() {
		v, answered := c.versions[n.UUID]
		if v.HoldsLevel || (n.HoldsLevel() && (!answered || v.Features < cluster.FeatureLevel)) {
			holders = append(holders, string(n.Name))
		}
		if n.HoldsLevel() && !answered {
			silent = append(silent, string(n.Name))
		}
	}
	if len(holders) == 0 {
		return
	}

	const file = "/etc/rolekey/hold-feature-level"
	if c.s.FeatureLevel >= cluster.FeatureLevel {
		c.reportNotice(file + " on " + joinNames(holders) + " holds the feature level after the next upgrade.")
		return
	}

	var remedies []finding.Remedy
	for _, name := range holders {
		remedies = append(remedies, runOnNode(name, "rm %s", file).WithCondition("when no rollback is needed any more"))
	}
	if len(silent) > 0 {
		remedies = append(remedies, runInCluster("gnt-node remove-tags %s %s", silent[0], state.HoldTag).WithCondition("for a node that stays down"))
	}

	c.addFinding("WARNING", wire.CodeNodeVersion, "cluster", "", fmt.Sprintf("the feature level is held at %d by %s on %s; this release knows level %d",
		c.s.FeatureLevel, file, joinNames(holders), cluster.FeatureLevel)).setRemedies(RepairNone, remedies...)
}
