package status

import (
	"context"
	"fmt"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti/rolesync"
)

// IsOlder reports whether sync ignores Ganeti's configuration only because it is older than the one
// that Rolekey has recorded.
func (s Snapshot) IsOlder() bool { return rolesync.IsOlder(s.Config, s.View.Record) }

// CheckOlder returns the same report as Check, and true, if Ganeti's configuration is older than the
// one that Rolekey last copied. Otherwise it returns false without inspecting any node.
func (src Source) CheckOlder(ctx context.Context) (Report, bool) {
	v, viewErr := src.Observe(ctx)
	cfg, err := src.readConfigWithin(ctx)
	if viewErr != nil || err != nil || !rolesync.IsOlder(cfg, v.Record) {
		return Report{}, false
	}
	s := Snapshot{Config: cfg, View: v, Poll: rolesync.PollNodes(ctx, cfg, src.Connect(cfg))}
	return Report{s, Compare(s)}, true
}

// addOlder adds the findings for a Ganeti configuration that sync ignores because it is
// older. They include each node that keeps its access because its demotion or removal is not copied.
func (c *comparison) addOlder() {
	if c.Poll.IsOutvoted() {
		c.addError(wire.GanetiUnchecked, nil, "nothing was compared with Ganeti: "+c.Poll.DescribeOutvoted(c.Config),
			runHere("on the node that most nodes take for Ganeti's master", statusCommand))
		return
	}

	plan := rolesync.PlanOlder(c.Config, c.View)
	for _, name := range plan.Demote {
		c.addKeptAccess(name)
	}

	if plan.KeepsMaster {
		c.addKeptAccess(c.View.Master)
	}

	for _, name := range plan.Removed {
		c.addError(wire.GanetiNodeRemoved, finding.AboutNode(name, ""), "it keeps its grants, although Ganeti's configuration lacks it",
			finding.RunInCluster("rolekey node remove "+safetext.QuoteWord(string(name))).WithCondition("if it is not in use"))
	}

	c.addError(wire.GanetiUnchecked, nil,
		fmt.Sprintf("Ganeti's configuration is ignored, and so is every demotion: it has the serial number %d, and is older "+
			"than number %d, whose roles Rolekey has, as after a failover to a candidate that missed changes",
			c.Config.Serial, c.View.Record.Serial), c.adviseAcceptance())
}

// addKeptAccess adds an error for a node whose demotion in Ganeti is ignored because Ganeti's
// configuration is too old.
func (c *comparison) addKeptAccess(name cluster.Name) {
	c.addError(wire.GanetiDemotionIgnored, finding.AboutNode(name, ""),
		"it keeps its access as a master candidate of Rolekey, although it is none in Ganeti", c.adviseAcceptance())
}

// adviseAcceptance returns the remedy that tells the user to run "sync --accept-older". The command
// must run on a node that can log in to the others, normally Ganeti's master. But Ganeti's master may
// have lost that access through a demotion that its outdated configuration does not show. The remedy
// then specifies Rolekey's master instead.
func (c *comparison) adviseAcceptance() finding.Remedy {
	where := c.Config.Master
	if c.isFull() && !c.View.FindMember(where).Candidate {
		where = c.View.Master
	}
	return finding.RunOnNode(where, rolesync.AcceptCommand).WithCondition("to accept Ganeti's older configuration")
}
