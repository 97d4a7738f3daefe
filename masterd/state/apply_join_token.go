package state

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/pki"
)

func (c *JoinTokenCreate) apply(d *draft) error {
	r := c.Record
	if !validTime(r.Created) || !validTime(r.Expires) {
		return badFormat("admission record: times must be UTC, in whole milliseconds")
	}
	if n := d.NodeByName(r.Name); n != nil && n.UUID != r.Node {
		return inUse(r.Name)
	}
	if err := d.mayReadd(r.Node, r.Name); err != nil {
		return err
	}
	if err := cmp.Or(d.checkCapableOption(r.Name, r.MasterCapable), d.checkAdmittedTags(r)); err != nil {
		return err
	}

	table := maps.Clone(d.JoinTokens)
	superseded, err := table.Add(r, d.now)
	if cluster.CodeOf(err) == cluster.CodeBusy && dropOldestEnded(table) {
		superseded, err = table.Add(r, d.now)
	}
	if err != nil {
		return err
	}

	d.JoinTokens = table
	d.res.Superseded = superseded
	d.res.Node = r.Node
	return nil
}

// checkAdmittedTags refuses the join token r if its tags are malformed, or would give the node too many
// tags. The node could not join with such a token.
func (d *draft) checkAdmittedTags(r pki.Record) error {
	if err := CheckTags(r.Tags); err != nil {
		return badFormat("admission record: %v", err)
	}
	all := r.Tags
	if n := d.Nodes[r.Node]; n != nil {
		all = mergeTags(n.Tags, r.Tags, nil)
	}
	if len(all) > d.MaxTags() {
		return conflict("node %s would have %d tags, and the limit is %d", r.Name, len(all), d.MaxTags())
	}
	return nil
}

func inUse(name cluster.Name) error {
	return cluster.Errorf(cluster.CodeAlreadyExists, "Node %s is already in the configuration", name).
		WithHint("If the machine was set up again: gnt-node add --readd %s", name)
}

// mayReadd returns an error if the existing node id must not be added again, because it is the master,
// has been renamed or is a candidate. A candidate must first be demoted by a separate change, so that
// the demotion does not depend on the node joining again.
func (d *draft) mayReadd(id cluster.NodeID, name cluster.Name) error {
	n := d.Nodes[id]
	switch {
	case n == nil || d.FeatureLevel < LevelSettings:
		return nil
	case id == d.Master:
		return conflict("Cannot readd the master node")
	case n.Name != name:
		return conflict("node %s is called %s now", name, n.Name)
	case n.Flags.MasterCandidate:
		return conflict("node %s is a master candidate, and loses that role before it is added again", n.Name).
			WithHint("if the machine was set up again, gnt-node add --readd %s takes it away first", n.Name)
	}
	return nil
}

// dropOldestEnded deletes the oldest record of a used or revoked join token, and reports whether there
// was one. This makes room in a full table, because a cluster may grow by hundreds of nodes in a day. A
// token without a record is still refused, only with a less exact error.
func dropOldestEnded(table pki.Table) bool {
	for _, r := range table.List() {
		if r.State == pki.RecordSpent || r.State == pki.RecordRevoked {
			delete(table, r.ID)
			return true
		}
	}
	return false
}

func (c *JoinTokenRevoke) apply(d *draft) error {
	table := maps.Clone(d.JoinTokens)
	if _, err := table.Revoke(c.ID); err != nil {
		return err
	}
	d.JoinTokens = table
	return nil
}

func (c *JoinTokenSpent) apply(d *draft) error {
	table := maps.Clone(d.JoinTokens)
	r, err := table.Spend(c.ID, c.Identity)
	if err != nil {
		return err
	}
	d.JoinTokens = table
	d.res.Node = r.Node

	n := d.Nodes[r.Node]
	if n == nil {
		return conflict("node %s of admission record %s is not in the cluster", r.Node, r.ID)
	}
	if !n.Joined {
		joined := *n
		joined.Joined = true
		d.putNode(&joined)
	}
	return nil
}

func (c *NodeAdmit) apply(d *draft) error {
	before, err := d.JoinTokens.Lookup(c.Record)
	if err != nil {
		return err
	}

	table := maps.Clone(d.JoinTokens)
	r, err := table.Bind(c.Record, d.now, c.Name, c.Remote, c.Identity)
	if err != nil {
		return err
	}
	if err := c.checkAddresses(r); err != nil {
		return err
	}
	if r.Node != c.Node {
		return conflict("admission record %s is for node %s, not for %s", r.ID, r.Node, c.Node)
	}

	d.JoinTokens = table
	d.res.Node = r.Node
	d.remote = r.Remote

	old := d.Nodes[r.Node]
	if before.State == pki.RecordBound {
		if old == nil || !slices.Contains(old.Identity, c.Identity) {
			return cluster.Errorf(cluster.CodeTokenUsed, "node %s was admitted with this token and is no longer a member", r.Name).
				WithHint("Make a new one on the master: gnt-node add %s", r.Name)
		}
		// The node has already been admitted. It repeats its request because the reply was lost.
		return nil
	}
	return d.admit(c, r, old)
}

// checkAddresses checks that the node uses the addresses that the administrator
// specified. It refuses loopback and link-local addresses, which other nodes cannot
// reach, unless the whole cluster runs on one machine.
func (c *NodeAdmit) checkAddresses(r pki.Record) error {
	for _, a := range c.Addresses {
		if !r.Allows(a) {
			return cluster.Errorf(cluster.CodeTokenNodeMismatch, "this join token is bound to addresses %v; node %s claims %s", r.Addresses, c.Name, a).
				WithHint("Join with these addresses, or make a token with the right ones: gnt-node add %s --address ADDRESS", c.Name)
		}
		if (a.IsLoopback() || a.IsLinkLocalUnicast()) && !c.Remote.IsLoopback() {
			return badFormat("node %s cannot have address %s: other nodes do not reach it there", c.Name, a)
		}
	}
	return nil
}

// admit adds the node that joins with the token r. If the node is being added again, old is its
// previous incarnation, which is replaced; otherwise old is nil.
func (d *draft) admit(c *NodeAdmit, r pki.Record, old *Node) error {
	n := &Node{
		UUID:        c.Node,
		Incarnation: c.Incarnation,
		Name:        c.Name,
		Addresses:   c.Addresses,
		Ports:       c.Ports,
		Flags:       cluster.Flags{MasterCapable: c.MasterCapable, VMCapable: c.VMCapable},
		HostKeys:    c.HostKeys,
		Server:      []cluster.Digest{c.Server},
		Identity:    []cluster.Digest{c.Identity},
		Certs:       Certs{Server: c.ServerCert, Identity: c.IdentityCert},
		CTime:       d.now,
		MTime:       d.now,
		Serial:      1,
		Tags:        []string{},
	}

	if want := d.nextIncarnation(c.Node); c.Incarnation != want {
		return conflict("node %s: incarnation %d, want %d", c.Name, c.Incarnation, want)
	}
	if err := d.mayReadd(c.Node, c.Name); err != nil {
		return err
	}

	if old != nil {
		if old.UUID == d.Master {
			return conflict("Cannot readd the master node")
		}
		if old.Voter {
			return conflict("node %s votes: set it offline before it is added again", old.Name)
		}

		n.CTime = old.CTime
		n.Serial = old.Serial + 1
		n.Tags = old.Tags
		n.StaysOut = old.StaysOut
		n.Confirmed = old.Confirmed
		n.HeldGrants = old.HeldGrants
		n.Ganeti = old.Ganeti
		if !r.Remote {
			// Root on the master is adding the node again, so the node's maintenance (being drained or
			// offline) is over. Let "rolekey ganeti sync" promote the node again if the maintenance was
			// the only reason to forbid that.
			n.Ganeti.setHold(false, true)
		}
	}

	if err := cmp.Or(d.checkUnique(n), d.checkCapableOption(r.Name, r.MasterCapable)); err != nil {
		return err
	}

	n.Tags = mergeTags(n.Tags, r.Tags, nil)
	if d.FeatureLevel >= LevelScopes {
		d.confirmTags(n, r.Tags)
		d.admitIsolation(n, old, !r.Remote && r.MasterCapable != nil)
	}

	d.putNode(n)
	return nil
}

// nextIncarnation returns the incarnation number that the node id must have when it next joins: one
// more than its last number, or 1 for a new node.
func (d *draft) nextIncarnation(id cluster.NodeID) uint64 {
	if n := d.Nodes[id]; n != nil {
		return n.Incarnation + 1
	}
	if t, ok := d.WasRemoved(id); ok {
		return t.Incarnation + 1
	}
	return 1
}

// NextIncarnation returns the incarnation number that the node id must have when it next joins: one
// more than its last number, or 1 for a new node.
func (s *State) NextIncarnation(id cluster.NodeID) uint64 {
	return (&draft{State: s}).nextIncarnation(id)
}

// LiveJoinTokens returns the records of join tokens that can still be used, the
// oldest first.
func (s *State) LiveJoinTokens(now time.Time) []pki.Record {
	return slices.DeleteFunc(s.JoinTokens.List(), func(r pki.Record) bool {
		return (r.State != pki.RecordOpen && r.State != pki.RecordBound) || !now.Before(r.Expires)
	})
}
