package verify

import (
	"context"
	"errors"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// isMapStale reports whether a node refused a call because its map is stale. A node that has
// just started is stale until it receives a beacon.
func isMapStale(err error) bool { return cluster.CodeOf(err) == cluster.CodeMapStale }

// diagnoseStaleMap reports a node that refused a query because the node's map is stale. To find the
// cause, the function sends the newest map again. If the node refuses that map, the node also refuses
// the beacons that renew the map's lease. The usual remedy, redistributing the map, would not help in
// that case.
func (c *check) diagnoseStaleMap(ctx context.Context, n *state.Node) {
	_, err := c.ask.PutMap(ctx, n.UUID, rpc.MapDelivery{Maps: []candmap.Envelope{c.held.Envelope}})
	switch cluster.CodeOf(err) {
	case cluster.CodeMapFork:
		c.reportOtherMap(n, "enforces another candidate map %s: %s", c.held.At(), extractMessage(err))
		c.reportForkEvidence(n, "signed maps")
	case cluster.CodeMapOlder:
		c.reportNewerMap(n, extractMessage(err))
	case cluster.CodeTrustExpired, cluster.CodeMapUnconfirmed, cluster.CodeBadSignature:
		c.reportNode(n, wire.CodeNodeMap, "its candidate map is stale, because it refuses map %s: %s", c.held.At(), extractMessage(err)).
			setCause("its candidate map is stale, because it refuses the newest one", extractMessage(err)).
			setRemedies(RepairNone, health.AdviseTrust(n.Name, c.held.Hash))
	default:
		c.reportStaleMap(n)
	}
}

// extractMessage returns the message of the cluster.Error in err, without wrapping context such as the
// node's name. For other errors it returns the full text.
func extractMessage(err error) string {
	if e, ok := errors.AsType[*cluster.Error](err); ok {
		return e.Message
	}
	return err.Error()
}

// reportStaleMap reports a node whose map is stale, so that it trusts no other node. Under the "strict"
// policy such a node refuses the state request; under "best_effort" it answers, and flags its map as
// stale.
func (c *check) reportStaleMap(n *state.Node) {
	c.reportNode(n, wire.CodeNodeMap, "its candidate map is stale, because no beacon arrived in time").
		setCondition(health.Stale).
		setRemedies(RepairPush, append(health.AdviseSurvivor(c.s),
			pushRemedy, giveAdvice("check firewalls, and run noded status on the node").WithCondition("if the map stays stale"))...)
}

// reportNewerMap reports a node that refuses the master's map as older than its own. "noded trust" would
// not help, because it accepts no older map either.
func (c *check) reportNewerMap(n *state.Node, refusal string) {
	c.reportNode(n, wire.CodeNodeMap, "its candidate map is stale, because it refuses map %s: %s", c.held.At(), refusal).
		setCause("claims to have a newer candidate map than the master", refusal).
		setCondition(health.Fork).
		setRemedies(RepairNone,
			giveAdvice("repeat the removals and demotions since then").WithCondition("if the voters were put back to an older state"),
			giveAdvice("keep a copy of the node's directory map/ as evidence"),
			runInCluster("gnt-node add --readd %s", n.Name).WithCondition("then, to add the node again (this revokes its present keys)"))
}

// reportOtherMap reports a node whose map has the same version as the master's, but different content.
func (c *check) reportOtherMap(n *state.Node, format string, args ...any) {
	c.reportNode(n, wire.CodeNodeMap, format, args...).
		groupUnder("enforces another candidate map of the same version").
		setRemedies(RepairNone,
			giveAdvice("keep its directory map/ as evidence"),
			runOnNode("", "gnt-cluster evict %s", n.Name).WithCondition("if it is a voter, on each of the other voters"),
			runInCluster("gnt-node add --readd %s", n.Name).WithCondition("then, to add the node again (this revokes its present keys)"))
}

// reportForkEvidence reports a node that has seen two different signed maps with the same version.
func (c *check) reportForkEvidence(n *state.Node, of string) {
	c.reportNode(n, wire.CodeNodeMap,
		"has evidence of %s that contradict another map of the same version: "+
			"signing keys were misused, or a voter's disk was copied", of).
		setCondition(health.Fork).
		setRemedies(RepairNone,
			giveAdvice("repeat the removals and demotions since then").WithCondition("if the voters were put back to an older state"),
			giveAdvice("read the files in map/evidence on the node, which name the signers"),
			runInCluster("gnt-cluster renew-crypto --new-signing-keys").WithCondition("then"),
			giveAdvice("remove these files, and restart noded there").WithCondition("then"))
}
