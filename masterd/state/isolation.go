package state

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// NodeIsolation is the command that moves Node.Isolation to its next phase after the node has sent the
// required report. In the phase IsolationConfirmed, the node must report that it holds none of a
// candidate's keys and data. In the phase IsolationEnding, the node must acknowledge a map in which no
// scope gives access to the node and the node's scope mark (Node.WasScoped) is cleared.
type NodeIsolation struct {
	Node   cluster.NodeID `json:"node"`
	Serial int            `json:"serial"` // the node's Serial before the master queried it
	Job    *JobUpdate     `json:"job,omitempty"`
}

func (c *NodeIsolation) level() int { return LevelScopes }

func (c *NodeIsolation) apply(d *draft) error {
	n, err := d.node(c.Node)
	if err != nil {
		return err
	}

	switch {
	case n.Serial != c.Serial+1 || !n.Isolation.IsPending():
		return conflict("node %s has changed since it was asked", n.Name)
	case n.Isolation == IsolationConfirmed:
		n.Isolation = IsolationComplete
	default:
		n.Isolation = ""
	}

	return d.linkJob(c.Job)
}

// IsPending reports whether this phase of isolation waits for an answer from the node.
func (i Isolation) IsPending() bool { return i == IsolationConfirmed || i == IsolationEnding }

// isRemote reports whether the command came over the remote API. Call it after linkJob, which takes the
// origin of the command's job into account.
func (d *draft) isRemote() bool { return d.remote || IsRemoteActor(d.actor) }

// followIsolation updates n.Isolation and n.WasScoped for the change c. The new flags must already be
// applied to n. If a person's scope has given access to the node, the node may become master capable
// only if root on the master has set c.Unmark.
func (c *NodeChange) followIsolation(d *draft, n *Node) error {
	capable := n.Flags.MasterCapable
	switch {
	case (c.Isolate || c.Unmark) && d.isRemote():
		return cluster.Errorf(cluster.CodeForbidden, "only root on the master decides whether node %s can be in a scope", n.Name)
	case (c.Isolate && capable) || (c.Unmark && !capable):
		return badFormat("node %s: the change contradicts master_capable=%t", n.Name, capable)
	case c.Isolate:
		n.confirmIsolation()
	case !capable:
	case n.WasScoped && !c.Unmark:
		return refuseMarked(n.Name)
	case n.WasScoped:
		n.Isolation = IsolationEnding
		n.WasScoped = false
	case n.Isolation != IsolationEnding:
		n.Isolation = ""
	}

	if c.Keys != nil && n.Isolation == IsolationEnding {
		return conflict("node %s has not confirmed that the sessions of scoped people have ended", n.Name)
	}
	return nil
}

// confirmIsolation records that root on the master has set master_capable=no for the node. This is the
// first step before a person with a scope (access to selected nodes only) can be root on the node.
func (n *Node) confirmIsolation() {
	n.WasScoped = n.mayHaveScopedPeople()
	if n.Isolation != IsolationComplete {
		n.Isolation = IsolationConfirmed
	}
}

// mayHaveScopedPeople reports whether the node is marked as having been in a scope, or has not yet
// acknowledged the removal of that mark.
func (n *Node) mayHaveScopedPeople() bool { return n.WasScoped || n.Isolation == IsolationEnding }

func refuseMarked(name cluster.Name) *cluster.Error {
	return conflict("node %s is or was in a scope, so it cannot be master capable", name).
		WithHint("when it is in the cluster, and if you trust it, root on the master can change that: gnt-node modify --master-capable=yes %s", name)
}

// IsMarked reports whether the node with this name has the scope mark, which means that it is or was in
// a scope. It also considers removed nodes.
func (s *State) IsMarked(name cluster.Name) bool {
	if n := s.NodeByName(name); n != nil {
		return n.WasScoped
	}
	return slices.ContainsFunc(s.Removed, func(t Tombstone) bool { return t.WasScoped && t.Name == name })
}

// checkCapableOption refuses a join token that requests master_capable=yes for a node name that has been
// in a scope. capable is nil if the token does not specify the flag.
func (s *State) checkCapableOption(name cluster.Name, capable *bool) error {
	if capable != nil && *capable && s.IsMarked(name) {
		return refuseMarked(name)
	}
	return nil
}

// checkRename refuses a rename over the remote API if a person's scope has given access to node n. Such
// a node has a mark that bars it from becoming a candidate, and after a removal the mark stays with the
// node's last name. If a remote user renamed and then removed the node, the administrator could add the
// machine under its usual name without the mark.
//
// The parameter former is the node's previous name. Call checkRename after linkJob, which
// determines whether the request is remote.
func (d *draft) checkRename(n *Node, former cluster.Name) error {
	if n.Name == former || !n.mayHaveScopedPeople() || !d.isRemote() {
		return nil
	}
	return conflict("node %s is or was in a scope, so it cannot be renamed over the remote API", former).
		WithHint("on the master, as root: gnt-node rename %s %s", former, n.Name)
}

// admitIsolation sets WasScoped and Isolation on the joining node n. The node inherits WasScoped from
// any earlier node with the same name. The argument old is the node's previous incarnation, or nil for
// a new node.
//
// The argument confirmed says that the administrator has confirmed master_capable=no. A confirmation
// for the previous incarnation stays valid too. In both cases, the machine must still report that it
// holds none of a candidate's data.
func (d *draft) admitIsolation(n, old *Node, confirmed bool) {
	n.WasScoped = d.IsMarked(n.Name)
	if n.WasScoped {
		n.Flags.MasterCapable = false
	}

	if old == nil {
		d.unmarkTombstones(n.Name)
	} else if old.Isolation == IsolationEnding {
		n.Isolation = IsolationEnding
	} else if old.Isolation != "" {
		confirmed = true
	}

	if confirmed && !n.Flags.MasterCapable {
		n.confirmIsolation()
	}
}

// addTombstone records the removal of a node.
func (d *draft) addTombstone(n *Node) {
	t := Tombstone{UUID: n.UUID, Incarnation: n.Incarnation, Name: n.Name, Identity: n.Identity, Removed: d.now, WasScoped: n.mayHaveScopedPeople()}
	if d.FeatureLevel >= remaining.LevelAddresses {
		t.Addresses = n.Addresses
	}
	d.Removed = d.trimTombstones(append(slices.Clip(d.Removed), t))
}

// unmarkTombstones clears WasScoped on the tombstones with the given name, after a new node of that
// name has inherited the mark.
func (d *draft) unmarkTombstones(name cluster.Name) {
	list := slices.Clone(d.Removed)
	for i := range list {
		list[i].WasScoped = list[i].WasScoped && list[i].Name != name
	}
	d.Removed = d.trimTombstones(list)
}

// trimTombstones returns list without the oldest tombstones that exceed the limits. Two groups have
// limits of their own, so that other removals do not displace them: nodes that were in a scope, and
// machines for which SSH keys of the root account are recorded.
func (s *State) trimTombstones(list []Tombstone) []Tombstone {
	marked := MaxNodes
	withKeys := maxMachines
	others := MaxRemoved

	kept := make([]Tombstone, 0, len(list))
	for _, t := range slices.Backward(list) {
		room := &others
		if t.WasScoped {
			room = &marked
		} else if len(s.Revocations.RootKeys[t.UUID].Files) > 0 {
			room = &withKeys
		}

		*room--
		if *room >= 0 {
			kept = append(kept, t)
		}
	}

	slices.Reverse(kept)
	return kept
}
