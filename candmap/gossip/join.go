package gossip

import (
	"bytes"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
)

// joins records, for each node that is missing from the gossip membership, when this node may next try
// to join it. memberlist stops sending to a dead node within a minute, so these attempts are what
// reconnects the cluster after a partition.
type joins map[cluster.NodeID]attempt

type attempt struct {
	next time.Time
	wait time.Duration
}

// due reports whether it is time for an attempt to join the node id. If so, it schedules the following
// attempt with a longer backoff. alive is the number of live members.
//
// All members notice a missing node at the same moment, and each attempt exchanges the whole member
// list. So the first attempt has a random delay that grows with alive, and later attempts are at least
// that far apart. The missing node then gets only a few attempts a second, in a cluster of any size.
func (j joins) due(id cluster.NodeID, now time.Time, alive int) bool {
	period := time.Duration(alive) * joinShare
	a, known := j[id]
	if !known {
		a.next = now.Add(jitter(period) - tickEvery)
		j[id] = a
	}
	if now.Before(a.next) {
		return false
	}

	a.wait = task.Backoff{First: minBackoff, Max: maxBackoff}.Next(a.wait)
	delay := max(a.wait, period)
	a.next = now.Add(delay + jitter(delay/2))
	j[id] = a
	return true
}

// joinMissing tries to join up to joinsAtOnce nodes that are in the roster but are not live gossip
// members. It returns the number of other nodes that should be members.
func (i *instance) joinMissing(now time.Time) (others int) {
	roster := i.g.cfg.Holder.View().Roster
	if roster == nil {
		return 0
	}

	missing := i.missing(roster, &others)
	tries := 0
	for _, node := range missing {
		if tries == joinsAtOnce {
			break
		}
		if i.joins.due(node.UUID, now, others+1-len(missing)) {
			tries++
			i.work.Go(func() { i.join(node) })
		}
	}
	return others
}

// missing returns, in random order, the expected peers that are not live gossip members. It clears the
// retry backoff of all other nodes, and adds the number of expected peers to *others.
//
// The expected peers are the other nodes of the roster, except those that are set offline. An offline
// node joins by itself when it returns.
func (i *instance) missing(roster *candmap.Roster, others *int) []candmap.RosterNode {
	var missing []candmap.RosterNode
	kept := joins{}
	for _, node := range roster.Nodes() {
		if node.UUID == i.g.cfg.Self || node.Flags.Offline {
			continue
		}

		*others++
		if i.members.isAlive(node.UUID) {
			continue
		}

		missing = append(missing, node)
		if a, known := i.joins[node.UUID]; known {
			kept[node.UUID] = a
		}
	}
	i.joins = kept

	rand.Shuffle(len(missing), func(a, b int) { missing[a], missing[b] = missing[b], missing[a] })
	return missing
}

// join tries the node's addresses until one answers.
func (i *instance) join(node candmap.RosterNode) {
	for _, a := range node.Addresses {
		if a.Zone() != "" {
			// Skip an address with an IPv6 zone, which memberlist would try to resolve as a host name.
			continue
		}
		at := netip.AddrPortFrom(a.Unmap(), node.Ports.Gossip)
		if _, err := i.list.Join([]string{at.String()}); err == nil {
			return
		}
	}
	i.g.log.Debug("node does not answer gossip", zap.String("node", string(node.Name)))
}

// contactLoss tracks how long this node has had no gossip contact with any other node.
type contactLoss struct {
	since time.Time // when contact was lost; zero while there is contact
	told  bool      // whether the loss of contact has been logged
}

// logContactLoss logs a warning when this node has had no contact with other nodes for aloneAfter, and logs
// again when contact returns. The usual causes are a firewall or a wrong key. others is the number of
// expected peers.
func (i *instance) logContactLoss(now time.Time, others int) {
	a := &i.alone
	if others == 0 || i.members.countAlive() > 1 {
		if a.told {
			i.g.log.Info("gossip has contact with other nodes again", zap.Int("members", i.members.countAlive()))
		}
		*a = contactLoss{}
		return
	}

	if a.since.IsZero() {
		a.since = now
	}
	if !a.told && now.Sub(a.since) >= aloneAfter {
		a.told = true
		i.g.log.Warn("gossip has no contact with other nodes; only the master's pushes bring announcements", zap.Int("nodes", others))
	}
}

// jitter returns a random duration shorter than d, so that nodes do not all act at the same moment.
func jitter(d time.Duration) time.Duration { return rand.N(max(d, 1)) }

func containsBytes(list [][]byte, b []byte) bool {
	return slices.ContainsFunc(list, func(o []byte) bool { return bytes.Equal(o, b) })
}
