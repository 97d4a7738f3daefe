package state

import (
	"reflect"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// A node deletes the files of all grants when its entry in the roster has no digest. After a
// recovery, they may be the only copy of a secret from a newer map. So a revocation changes the
// state and the lists of revoked certificates at once, but the files stay until root confirms it.

// keepFiles is the digest of no list. A node with it in the roster keeps the files that it has.
var keepFiles = cluster.DigestOf([]byte(ReturnedGrants))

// recordEmptyNodes records the unheard nodes that get nothing in the recovered state, so that they
// keep their files until the master knows what a newer map gave them.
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

// keepsUnknownFiles reports whether a node that gets nothing keeps its files because it is not
// heard yet.
func (s *State) keepsUnknownFiles(n *Node) bool {
	return s.IsUnheard(n.UUID) && (n.KeepsRevoked || (s.Recovered.Empty[n.UUID] && !n.Flags.Offline))
}

// mayKeepFiles is false for a node that has deleted its files because it was set offline.
func (n *Node) mayKeepFiles() bool { return !n.Flags.Offline || n.KeepsRevoked }

// HasUnknownFiles reports whether a node may have files of grants that the state does not know.
func (s *State) HasUnknownFiles(n *Node) bool {
	return n.mayKeepFiles() && (!n.HeldGrants.IsZero() || (s.Grants != nil && s.IsUnheard(n.UUID)))
}

// KeepsRevokedFiles reports whether a node may keep files of grants that it has lost.
func (s *State) KeepsRevokedFiles(n *Node) bool { return n.KeepsRevoked && s.HasUnknownFiles(n) }

// followKeptFiles updates KeepsRevoked of all nodes.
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

// decideKeepsRevoked returns KeepsRevoked for a node that was old before. An unheard node to which
// root has given something cannot be held, because a suspension must not take that.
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

// mayLoseGrants counts every lost selector, because a grant of a newer map may have it.
func (d *draft) mayLoseGrants(before *State, old, n *Node) bool {
	from := old.facts()
	now := n.facts()
	gets := d.GrantsOf(n.UUID)
	isLost := func(i *grants.Item) bool { return gets.Item(i.Name) == nil }
	return !from.Within(&now) || slices.ContainsFunc(before.GrantsOf(n.UUID).Items, isLost)
}

// hasMore reports whether a list has a grant that was absent or different before. Issuers do not
// count, because the master replaces them after a recovery.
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

// hasRestoredGrants reports whether a node gets what it got at the recovery.
func (s *State) hasRestoredGrants(id cluster.NodeID) bool {
	return slices.ContainsFunc(s.Recovered.Carried, func(r Returned) bool {
		return r.Kind == ReturnedGrants && r.Node == id && !r.Regiven && r.Grants == s.digestGrantsAsRecovered(id)
	})
}

// ListLosingFiles returns the nodes with unknown files that delete or overwrite them in the next
// state. It leaves out unheard nodes that are removed: root has given those up.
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
