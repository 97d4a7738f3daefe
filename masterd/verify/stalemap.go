package verify

import (
	"context"
	"errors"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// isMapStale reports whether a node refused a call because its map is stale. A node that has
// just started is stale until it receives a beacon.
func isMapStale(err error) bool { return cluster.CodeOf(err) == cluster.CodeMapStale }

// diagnoseStaleMap reports a node that refused the question because its map is stale. It offers the
// node the newest map once more: a node that refuses the map refuses its beacons, too, and
// then no push helps.
func (c *check) diagnoseStaleMap(ctx context.Context, n *state.Node) {
	_, err := c.ask.PutMap(ctx, n.UUID, rpc.MapDelivery{Maps: []candmap.Envelope{c.held.Envelope}})
	switch cluster.CodeOf(err) {
	case cluster.CodeMapFork:
		c.reportOtherMap(n, "enforces another candidate map %s: %s", c.held.At(), extractMessage(err))
		c.reportForkEvidence(n, "signed maps")
	case cluster.CodeTrustExpired, cluster.CodeMapUnconfirmed, cluster.CodeBadSignature, cluster.CodeMapOlder:
		c.reportNode(n, CodeNodeMap, "its candidate map is stale, because it refuses map %s: %s", c.held.At(), extractMessage(err)).
			setRemedy(RepairNone, "on %s, as root: noded trust %s", n.Name, c.held.Hash)
	default:
		c.reportStaleMap(n)
	}
}

// extractMessage returns what a node answered, without its name.
func extractMessage(err error) string {
	var e *cluster.Error
	if errors.As(err, &e) {
		return e.Message
	}
	return err.Error()
}

// reportStaleMap reports a node whose map is stale, so that it trusts no other node. Under the
// policy strict it refuses the question, under best_effort it says so in its answer.
func (c *check) reportStaleMap(n *state.Node) {
	c.reportNode(n, CodeNodeMap, "its candidate map is stale, because no beacon arrived in time").
		setRemedy(RepairPush, "gnt-cluster redist-conf; if the map stays stale, check firewalls and the clock of %s", n.Name)
}

// reportOtherMap reports a node with another map of the newest version.
func (c *check) reportOtherMap(n *state.Node, format string, args ...any) {
	c.reportNode(n, CodeNodeMap, format, args...).
		setRemedy(RepairNone, "keep its folder map/ as evidence, then add the node again: gnt-node add --readd %s; if it is a voter, first run on the other voters: gnt-cluster evict %s", n.Name, n.Name)
}

// reportForkEvidence reports a node that has seen two signed maps of one version.
func (c *check) reportForkEvidence(n *state.Node, of string) {
	c.reportNode(n, CodeNodeMap, "has evidence of %s that contradict another map of the same version: signing keys were misused, or a voter's disk was copied", of).
		setRemedy(RepairNone, "read the files in map/evidence on %s, which name the signers; run gnt-cluster renew-crypto --new-signing-keys, then remove these files and restart noded there", n.Name)
}
