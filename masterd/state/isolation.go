package state

import (
	"slices"

	"rolekey/cluster"
)

// NodeIsolation records a node's answer, which ends the step of isolation that waits for it. In
// IsolationConfirmed the node has reported that it has no candidate's state. In IsolationEnding it
// has acknowledged a map without its mark.
type NodeIsolation struct {
	Node   cluster.NodeID `json:"node"`
	Serial int            `json:"serial"` // of the node before it was asked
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

// IsPending reports whether the step waits for an answer of the node.
func (i Isolation) IsPending() bool { return i == IsolationConfirmed || i == IsolationEnding }

// isRemote reports whether the command came over the remote API. Call it after linkJob.
func (d *draft) isRemote() bool { return d.remote || IsRemoteActor(d.actor) }

// followIsolation updates the isolation and the mark of a node whose flags are changed already.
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

// confirmIsolation records that root has set master_capable=no.
func (n *Node) confirmIsolation() {
	n.WasScoped = n.mayHaveScopedPeople()
	if n.Isolation != IsolationComplete {
		n.Isolation = IsolationConfirmed
	}
}

// mayHaveScopedPeople reports whether the node has the mark, or may not know that it lost it.
func (n *Node) mayHaveScopedPeople() bool { return n.WasScoped || n.Isolation == IsolationEnding }

func refuseMarked(name cluster.Name) *cluster.Error {
	return conflict("node %s is or was in a scope, so it cannot be master capable", name).
		WithHint("when it is in the cluster, root on the master can change that: gnt-node modify --master-capable=yes %s", name)
}

// IsMarked reports whether the node with this name is or was in a scope. It may be a removed one.
func (s *State) IsMarked(name cluster.Name) bool {
	if n := s.NodeByName(name); n != nil {
		return n.WasScoped
	}
	return slices.ContainsFunc(s.Removed, func(t Tombstone) bool { return t.WasScoped && t.Name == name })
}

// checkCapableWish refuses an admission that asks for a marked node to be master capable.
func (s *State) checkCapableWish(name cluster.Name, capable *bool) error {
	if capable != nil && *capable && s.IsMarked(name) {
		return refuseMarked(name)
	}
	return nil
}

// checkRename refuses to rename a marked node over the remote API. If the node were then removed,
// root could add the machine under its usual name, without the mark. Call it after linkJob.
func (d *draft) checkRename(n *Node, former cluster.Name) error {
	if n.Name == former || !n.mayHaveScopedPeople() || !d.isRemote() {
		return nil
	}
	return conflict("node %s is or was in a scope, so it cannot be renamed over the remote API", former).
		WithHint("on the master, as root: gnt-node rename %s %s", former, n.Name)
}

// admitIsolation gives an admitted node the mark of its name, and root's confirmation of its flag.
// The machine must report again that it has no candidate's state. old is nil for a new node.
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
	d.Removed = d.trimTombstones(append(slices.Clip(d.Removed), t))
}

// unmarkTombstones removes the mark of a name whose new node has it.
func (d *draft) unmarkTombstones(name cluster.Name) {
	list := slices.Clone(d.Removed)
	for i := range list {
		list[i].WasScoped = list[i].WasScoped && list[i].Name != name
	}
	d.Removed = d.trimTombstones(list)
}

// trimTombstones drops the oldest tombstones beyond the limits. Marked ones, and those of machines with
// keys of root, have limits of their own, so that other removals do not displace them.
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
