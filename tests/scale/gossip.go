package scale

import (
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/tests/harness/vcluster"
)

// Gossip holds the figures of a cluster in which all nodes gossip. Packets and bytes are those that a
// light node sends and receives in a second, on average. They include the master's beacons.
type Gossip struct {
	Nodes       int     `json:"nodes"`
	RestPackets float64 `json:"rest_packets"`
	RestBytes   float64 `json:"rest_bytes"`

	// The following figures are for the time just after the gossip key has been replaced. NewKeyLast is
	// the number of virtual seconds until the last node refuses a demoted node, by gossip alone.
	NewKeyPackets float64 `json:"new_key_packets"`
	NewKeyBytes   float64 `json:"new_key_bytes"`
	NewKeyLast    float64 `json:"new_key_last"`
}

// String returns the figures as a line for people.
func (g Gossip) String() string {
	return fmt.Sprintf("%4d nodes, gossip: a node at rest: %.1f packets/s, %.1f KB/s; "+
		"after a new key: %.1f packets/s, %.1f KB/s, the last refuses after %.3f s",
		g.Nodes, g.RestPackets, g.RestBytes/1000, g.NewKeyPackets, g.NewKeyBytes/1000, g.NewKeyLast)
}

const (
	// restWindow is the virtual time over which the traffic at rest is averaged. With 1000 nodes, it
	// contains two push/pull exchanges of each node and nine beacons.
	restWindow = 6 * time.Minute

	// newKeyWindow is the virtual time over which the traffic after a new gossip key is averaged.
	newKeyWindow = 10 * time.Second
)

// awaitRest lets time pass until the nodes have stopped telling each other who is a member. A node
// passes the news of each member on up to 16 times, and sends about 55 such messages a second.
func (f *fleet) awaitRest() {
	f.Pass(max(2*time.Minute, time.Duration(len(f.lights))*400*time.Millisecond))
}

// measureTraffic lets the given time pass, and returns the packets and bytes that a light node sent and
// received in a second.
func (f *fleet) measureTraffic(window time.Duration) (packets, bytes float64) {
	before := f.traffic()
	f.Pass(window)
	after := f.traffic()

	nodeSeconds := float64(len(f.lights)) * window.Seconds()
	packets = float64(after.SentPackets+after.ReceivedPackets-before.SentPackets-before.ReceivedPackets) / nodeSeconds
	bytes = float64(after.SentBytes+after.ReceivedBytes-before.SentBytes-before.ReceivedBytes) / nodeSeconds
	return packets, bytes
}

// measureNewKey replaces the gossip key, as the removal of a node does, and fills in the figures for the
// time just after that. This is the busiest time for gossip: every node restarts memberlist, and passes
// on the news of every member.
func (f *fleet) measureNewKey(g *Gossip) {
	f.t.Helper()
	f.promote()

	old := f.lights[0].feed.GossipKeys()[0]
	f.Must(vcluster.Change{ID: opcode.ClusterRenewCrypto, NewGossip: true})
	f.Await(patience, func() error { return f.checkKeyDropped(old) })
	g.NewKeyPackets, g.NewKeyBytes = f.measureTraffic(newKeyWindow)

	f.refuseDeliveries(true)
	served, _ := f.demote()
	g.NewKeyLast = slices.Max(served).Seconds()

	f.refuseDeliveries(false)
	f.Await(patience, f.acquainted)
}

// checkKeyDropped returns an error if a light node still has the gossip key with the given digest.
func (f *fleet) checkKeyDropped(key cluster.Digest) error {
	for _, n := range f.lights {
		if slices.Contains(n.feed.GossipKeys(), key) {
			return fmt.Errorf("%s still has the old gossip key", n.name)
		}
	}
	return nil
}

// refuseDeliveries sets whether the light nodes refuse the master's deliveries, so that they depend on
// gossip.
func (f *fleet) refuseDeliveries(refuse bool) {
	for _, n := range f.lights {
		n.deaf.Store(refuse)
	}
}
