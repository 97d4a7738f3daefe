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

// joins records when each missing node may be tried again. memberlist forgets a dead node
// within a minute, so these attempts are what reconnects the parts after a partition.
type joins map[cluster.NodeID]attempt

type attempt struct {
	next time.Time
	wait time.Duration
}

// due reports whether a node may be tried, and records the attempt.
func (j joins) due(id cluster.NodeID, now time.Time) bool {
	a, tried := j[id]
	if tried && now.Before(a.next) {
		return false
	}
	a.wait = task.Backoff{First: minBackoff, Max: maxBackoff}.Next(a.wait)
	a.next = now.Add(a.wait + jitter(a.wait/2))
	j[id] = a
	return true
}

// spreadFirst delays the first attempt by a time that grows with the living members. All of them miss a new
// node at the same moment, and each attempt exchanges the whole list of members. Few need to try.
func (j joins) spreadFirst(id cluster.NodeID, now time.Time, alive int) {
	if _, known := j[id]; !known {
		j[id] = attempt{next: now.Add(jitter(min(maxBackoff, time.Duration(alive)*joinShare)) - tickEvery)}
	}
}

// joinMissing tries to join a few nodes of the roster that are not members. It returns
// how many other nodes are expected.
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
		i.joins.spreadFirst(node.UUID, now, others+1-len(missing))
		if i.joins.due(node.UUID, now) {
			tries++
			i.work.Go(func() { i.join(node) })
		}
	}
	return others
}

// missing returns the nodes to join, in random order, and forgets the attempts for all
// others. An offline node is not expected; it joins by itself when it returns.
func (i *instance) missing(roster *candmap.Roster, others *int) []candmap.RosterNode {
	var missing []candmap.RosterNode
	for _, node := range roster.Nodes() {
		if node.UUID == i.g.cfg.Self || node.Flags.Offline {
			continue
		}
		*others++
		if !i.members.isAlive(node.UUID) {
			missing = append(missing, node)
		}
	}
	for id := range i.joins {
		if !slices.ContainsFunc(missing, func(n candmap.RosterNode) bool { return n.UUID == id }) {
			delete(i.joins, id)
		}
	}
	rand.Shuffle(len(missing), func(a, b int) { missing[a], missing[b] = missing[b], missing[a] })
	return missing
}

// join tries the node's addresses until one answers.
func (i *instance) join(node candmap.RosterNode) {
	for _, a := range node.Addresses {
		if a.Zone() != "" {
			continue // memberlist would look it up as a name
		}
		at := netip.AddrPortFrom(a.Unmap(), node.Ports.Gossip)
		if _, err := i.list.Join([]string{at.String()}); err == nil {
			return
		}
	}
	i.g.log.Debug("node does not answer gossip", zap.String("node", string(node.Name)))
}

// aloneness records since when this node has had no contact.
type aloneness struct {
	since time.Time // zero: it has contact
	told  bool      // logged
}

// noteAlone logs when this node has had no contact for a while, and when it has contact
// again. The usual causes are a firewall or a wrong key.
func (i *instance) noteAlone(now time.Time, others int) {
	a := &i.alone
	if others == 0 || i.members.countAlive() > 1 {
		if a.told {
			i.g.log.Info("gossip has contact with other nodes again", zap.Int("members", i.members.countAlive()))
		}
		*a = aloneness{}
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

// jitter returns a random part of d, so that nodes do not act in step.
func jitter(d time.Duration) time.Duration { return rand.N(max(d, 1)) }

func containsBytes(list [][]byte, b []byte) bool {
	return slices.ContainsFunc(list, func(o []byte) bool { return bytes.Equal(o, b) })
}
