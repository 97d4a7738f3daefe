package state

import (
	"reflect"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// A node deletes the files of all its grants when its entry in the roster has no grants digest. After a
// recovery, those files may be the only copy of a secret that is newer than the recovered state. So if
// a node that may have such files loses a grant, the state and the revocation lists change at once, but
// the files stay until the administrator confirms the node's grants. See Node.KeepsRevoked.

// keepFiles is a special digest that matches no list of grants. A node that finds it in its roster
// entry keeps the files that it has.
var keepFiles = cluster.DigestOf([]byte(ReturnedGrants))

// recordEmptyNodes records in next the nodes that have no grants in the recovered state and have not
// yet reported which map they held. They keep their files until the master has found out what a newer
// map gave them. It skips offline nodes, and nodes that have HeldGrants set.
func (d *draft) recordEmptyNodes(next *Recovered) {
	next.Empty = map[cluster.NodeID]bool{}
	for _, n := range d.SortedNodes() {
		if next.Unheard[n.UUID] != 0 && !n.Flags.Offline && n.HeldGrants.IsZero() && len(d.GrantsOf(n.UUID).Items) == 0 {
			r := Returned{Kind: ReturnedGrants, Node: n.UUID}
			r.Value = d.identify(&r)
			next.Empty[n.UUID] = true
			next.Carried = append(next.Carried, r)
		}
	}
}

// keepsUnknownFiles reports whether n, a node without grants, must keep its files anyway, because it
// has not yet reported which map it held before the recovery.
func (s *State) keepsUnknownFiles(n *Node) bool {
	return s.IsUnheard(n.UUID) && (n.KeepsRevoked || (s.Recovered.Empty[n.UUID] && !n.Flags.Offline))
}

// mayKeepFiles reports whether the node may still have files of grants. It returns false for a node
// that deletes its files because it was set offline.
func (n *Node) mayKeepFiles() bool { return !n.Flags.Offline || n.KeepsRevoked }

// HasUnknownFiles reports whether n may have files of grants that the state has no record of, which can
// happen after a recovery.
func (s *State) HasUnknownFiles(n *Node) bool {
	return n.mayKeepFiles() && (!n.HeldGrants.IsZero() || (s.Grants != nil && s.IsUnheard(n.UUID)))
}

// KeepsRevokedFiles reports whether a node may keep files of grants that it has lost.
func (s *State) KeepsRevokedFiles(n *Node) bool { return n.KeepsRevoked && s.HasUnknownFiles(n) }

// followKeptFiles updates Node.KeepsRevoked on all nodes. After a recovery, that flag lets a node keep
// the files of grants that it has lost.
func (d *draft) followKeptFiles(before *State) {
	if d.FeatureLevel < LevelVerbatim || d.Head().Version.Epoch <= 1 {
		return
	}
	for id, n := range d.Nodes {
		if keeps := d.decideKeepsRevoked(before, before.Nodes[id], n); keeps != n.KeepsRevoked {
			next := *n
			next.KeepsRevoked = keeps
			d.putNode(&next)
		}
	}
}

// decideKeepsRevoked returns the new value of n.KeepsRevoked. old is the same node in the state before,
// or nil. If the administrator gives a new or changed grant to an online node that has not reported
// since the recovery, the result is false, unless n.HeldGrants is set. Such a node's files must not be
// frozen, because a suspension must not withhold what the administrator has given.
func (d *draft) decideKeepsRevoked(before *State, old, n *Node) bool {
	switch {
	case old == nil || old.Incarnation != n.Incarnation:
		return false
	case !n.HeldGrants.IsZero():
		return n.KeepsRevoked || d.mayLoseGrants(before, old, n)
	case !d.IsUnheard(n.UUID) || !old.HeldGrants.IsZero():
		return false
	case !old.Flags.Offline && hasMore(d.GrantsOf(n.UUID), before.GrantsOf(n.UUID)):
		return false
	}
	return n.KeepsRevoked || (!old.Flags.Offline && d.mayLoseGrants(before, old, n) && before.hasRestoredGrants(n.UUID))
}

// mayLoseGrants reports whether the change from old to n may take a grant from the node. Any selector
// that stops matching the node is treated as such a loss, because a grant that the recovered state
// lacks may use that selector.
func (d *draft) mayLoseGrants(before *State, old, n *Node) bool {
	from := old.facts()
	now := n.facts()
	gets := d.GrantsOf(n.UUID)
	isLost := func(i *grants.Item) bool { return gets.Item(i.Name) == nil }
	return !from.Within(&now) || slices.ContainsFunc(before.GrantsOf(n.UUID).Items, isLost)
}

// hasMore reports whether list contains a grant that is missing or different in before. It ignores
// changes of the issuing root certificate, because the master replaces those after a recovery.
func hasMore(list, before *grants.List) bool {
	return list != before && slices.ContainsFunc(list.Items, func(i *grants.Item) bool {
		old := before.Item(i.Name)
		if old == nil {
			return true
		}
		same := *old
		same.Issuer = i.Issuer
		return !reflect.DeepEqual(same.Sealed(), i)
	})
}

// hasRestoredGrants reports whether the node id still has exactly the grants that the last recovery
// restored for it.
func (s *State) hasRestoredGrants(id cluster.NodeID) bool {
	return slices.ContainsFunc(s.Recovered.Carried, func(r Returned) bool {
		return r.Kind == ReturnedGrants && r.Node == id && !r.Regiven && r.Grants == s.digestGrantsAsRecovered(id)
	})
}

// ListLosingFiles returns the nodes that may have files of grants unknown to s, and that would delete
// or overwrite these files in the state next. A node that next removes is left out unless its grants
// are on hold: it has not reported since the recovery, and the administrator has given it up.
func (s *State) ListLosingFiles(next *State) []*Node {
	return slices.DeleteFunc(s.SortedNodes(), func(n *Node) bool { return !s.HasUnknownFiles(n) || !s.losesFiles(n, next) })
}

func (s *State) losesFiles(n *Node, next *State) bool {
	after := next.Nodes[n.UUID]
	if !n.HeldGrants.IsZero() {
		return after == nil || next.rosterGrants(after).IsZero()
	}
	return after != nil && !after.KeepsRevoked &&
		(n.KeepsRevoked || after.Flags.Offline || s.digestGrantsAsRecovered(n.UUID) != next.digestGrantsAsRecovered(n.UUID))
}
