package verify

import (
	"context"
	"fmt"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/newer"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// versionAsker is a Nodes that can ask a daemon for its release, which works even without a map.
type versionAsker interface {
	VersionAt(ctx context.Context, to rpc.Target) (rpc.VersionReply, error)
}

// askVersions asks noded on all nodes for its release, except where it was silent.
func (c *check) askVersions(ctx context.Context, failed map[cluster.NodeID]error) {
	c.versions = map[cluster.NodeID]rpc.VersionReply{}
	asker, ok := c.ask.(versionAsker)
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.patience())
	defer cancel()
	var mu sync.Mutex
	var all task.Fanout
	for _, n := range c.online() {
		if _, silent := failed[n.UUID].(silence); silent { //nolint:errorlint // never wrapped
			continue
		}
		all.Go(func() {
			if v, err := asker.VersionAt(ctx, rpc.Target{Node: n.UUID, Daemon: rpc.Noded}); err == nil {
				mu.Lock()
				defer mu.Unlock()
				c.versions[n.UUID] = v
			}
		})
	}
	all.Wait()
}

// reportOutdated reports a node whose release is too old for the cluster's state, and returns
// whether it is. That explains why it does not follow the map or take part in raft.
func (c *check) reportOutdated(n *state.Node) bool {
	v, answered := c.versions[n.UUID]
	var f *Finding
	otherwise := ""
	switch knows, masterd := max(v.Features, v.Knows), c.answers[n.UUID].MasterdNeedsUpgrade; {
	case answered && knows < c.s.FeatureLevel:
		f = c.node(n, CodeNodeVersion, "its release, %.60s, knows feature level %d, and the cluster is at level %d: %s", v.Software, knows, c.s.FeatureLevel, newer.Advice)
	case v.NeedsUpgrade:
		f = c.node(n, CodeNodeVersion, "its candidate map or roster is from a newer release than its own, %.60s: %s", v.Software, newer.Advice)
	case masterd != "":
		f = c.node(n, CodeNodeVersion, "its masterd does not run: %.300s", masterd)
		otherwise = fmt.Sprintf("; if it runs that release already: gnt-node demote %s, then gnt-node promote %s", n.Name, n.Name)
	default:
		return false
	}
	f.cure(RepairNone, "upgrade %s: %s%s", n.Name, newer.Hint, otherwise)
	c.outdated[n.UUID], c.estranged[n.UUID] = true, true
	return true
}

// reportHolds names the nodes that hold the feature level. That deserves a warning only while it
// keeps features off.
func (c *check) reportHolds() {
	var holders, silent []string
	for _, n := range c.s.SortedNodes() {
		v, answered := c.versions[n.UUID]
		if v.HoldsLevel || n.HoldsLevel() && (!answered || v.Features < cluster.FeatureLevel) {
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
		c.tell("  - NOTICE: " + file + " on " + some(holders) + " holds the feature level after the next upgrade.")
		return
	}
	remedy := "when no rollback is needed any more, on each of them: rm " + file
	if len(silent) > 0 {
		remedy += "; for a node that stays down: gnt-node remove-tags " + silent[0] + " " + state.HoldTag
	}
	c.line("WARNING", CodeNodeVersion, "cluster", "", fmt.Sprintf("the feature level is held at %d by %s on %s; this release knows level %d",
		c.s.FeatureLevel, file, some(holders), cluster.FeatureLevel)).cure(RepairNone, "%s", remedy)
}
