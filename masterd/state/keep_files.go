package state

import (
	"reflect"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// A node deletes the files of all its grants when its entry in the roster has no grants digest. That is
// dangerous after the cluster has been recovered from an older state: the files may hold the only copy
// of a newer secret. Nodes that may have such files are therefore treated specially when they lose a
// grant. The state and the revocation lists change at once, but the files stay until the administrator
// confirms the node's grants. See Node.KeepsRevoked.

// keepFiles is a special digest that matches no list of grants. A node that finds it in its roster
// entry keeps the files that it has.
var keepFiles = cluster.DigestOf([]byte(ReturnedGrants))

// recordEmptyNodes records in next.Empty the nodes that have no grants in the recovered state. A newer
// map may have given grants to such a node. So the node keeps its files until the master has learned
// which map the node had before the recovery. A node is skipped if that map is already known, if the
// node is offline, or if its HeldGrants is set.
func (d *draft) recordEmptyNodes(next *Recovered) {
	next.Empty = map[cluster.NodeID]bool{}
	for _, n := range d.SortedNodes() {
		if next.Unheard[n.UUID] != 0 && !n.Flags.Offline && n.HeldGrants.IsZero() && len(d.GrantsOf(n.UUID).Items) == 0 {
			r := Returned{Kind: ReturnedGrants, Node: n.UUID}
			r.Value = d.identify(&r)
			next.Empty[n.UUID] = true
			next.Restored = append(next.Restored, r)
		}
	}
}

// keepsUnknownFiles reports whether n must keep its grant files although the state has no grants for n.
// This can happen after the cluster was recovered from an older state, until the node has reported the
// last map that it had received.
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

// decideKeepsRevoked returns the new value of n.KeepsRevoked. After a cluster recovery, this flag
// freezes the files of a node that has lost grants. The argument old is the same node in the previous
// state, or nil.
//
// The administrator may give a new or changed grant to an online node that has not reported since the
// recovery. Frozen files would withhold that grant, so the result is then false. This exception applies
// only while n.HeldGrants is zero.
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

// mayLoseGrants reports whether a change to a node may take a grant from the node. The parameters
// old and n are the node before and after the change.
//
// A state that was recovered from old data may lack some grants, and their node selectors are unknown.
// So the result is also true if any possible selector, such as a tag, stops matching the node.
func (d *draft) mayLoseGrants(before *State, old, n *Node) bool {
	from := old.facts()
	now := n.facts()
	gets := d.GrantsOf(n.UUID)
	isLost := func(i *grants.Item) bool { return gets.Item(i.Name) == nil }
	return !from.Within(&now) || slices.ContainsFunc(before.GrantsOf(n.UUID).Items, isLost)
}

// hasMore reports whether the first list has a grant that is new or changed compared with the second
// list. A different issuing root certificate does not count as a change, because the master replaces
// the root certificates by itself after a cluster recovery.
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
	return slices.ContainsFunc(s.Recovered.Restored, func(r Returned) bool {
		return r.Kind == ReturnedGrants && r.Node == id && !r.Regiven && r.Grants == s.digestGrantsAsRecovered(id)
	})
}

// ListLosingFiles returns the nodes that could lose unknown files if s were replaced by the given
// state. After a recovery from old data, a node may have files of grants that s does not contain. The
// node is listed if the change would make it delete or overwrite these files.
//
// A node that is being removed is listed only if its HeldGrants is set. Any other such node has not
// reported since the recovery, and its removal shows that the administrator has given up on it.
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
