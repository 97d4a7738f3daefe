package state

import (
	"maps"
	"slices"

	"rolekey/cluster"
)

func (c *NodeChange) apply(d *draft) error {
	n, err := d.node(c.Node)
	if err != nil {
		return err
	}
	if err := c.followGanetiHold(d, n); err != nil {
		return err
	}

	if c.Flags != nil {
		n.setFlags(c.Flags.Apply(n.Flags), d.FeatureLevel)
	}
	if !n.Flags.MasterCandidate {
		if n.UUID == d.Master {
			return conflict("The master role can be changed only via master-failover")
		}
		n.Keys = nil
		n.Certs.Candidate = nil
		n.Voter = false
	}

	if c.Keys != nil {
		keys := *c.Keys
		n.Keys = &keys
		n.Certs.Candidate = c.Candidate
	} else if len(c.Candidate) > 0 {
		return badFormat("node %s: a candidate certificate without its keys", n.Name)
	}
	if err := n.checkCandidateCert(); err != nil {
		return err
	}

	set(&n.StaysOut, c.StaysOut)
	if n.Flags.MasterCandidate {
		n.StaysOut = false
	}
	n.WasCandidate = n.WasCandidate && !n.StaysOut
	n.Tags = mergeTags(n.Tags, c.AddTags, c.DelTags)

	if err := d.setVoters(c.Voters); err != nil {
		return err
	}
	if err := d.linkJob(c.Job); err != nil {
		return err
	}

	d.confirmTags(n, c.AddTags)
	return c.followIsolation(d, n)
}

// setFlags sets the node's flags to f, and records in WasCandidate whether a node that is offline was a
// candidate before. Older releases do not record that, so it is done only from feature level
// LevelSettings on. From LevelAwaitedPromotion on, a node that awaits its promotion after a recovery
// keeps WasCandidate if its role stays the same.
func (n *Node) setFlags(f cluster.Flags, level int) {
	was := n.Flags.MasterCandidate || n.WasCandidate
	keepsWaiting := level >= LevelAwaitedPromotion && n.AwaitsPromotion() && !f.MasterCandidate && !f.Drained
	n.WasCandidate = level >= LevelSettings && was && (f.Offline || keepsWaiting) && f.MasterCapable
	n.Flags = f
}

// checkCandidateCert checks that the node's stored candidate certificate, if any, is among the digests
// that the candidate map lists for the node.
func (n *Node) checkCandidateCert() error {
	if len(n.Certs.Candidate) == 0 || n.Keys == nil {
		return nil
	}
	if !slices.Contains(n.Keys.Client, cluster.DigestOf(n.Certs.Candidate)) {
		return badFormat("node %s: the candidate certificate is not among its client digests", n.Name)
	}
	return nil
}

func mergeTags(old, add, del []string) []string {
	if len(add)+len(del) == 0 {
		return old
	}
	tags := slices.DeleteFunc(slices.Concat(old, add), func(t string) bool { return slices.Contains(del, t) })
	slices.Sort(tags)
	return append([]string{}, slices.Compact(tags)...)
}

func (c *NodeAddress) apply(d *draft) error {
	n, err := d.node(c.Node)
	if err != nil {
		return err
	}
	if err := n.checkGanetiRename(c.Name); err != nil {
		return err
	}

	if c.Name != nil && *c.Name != n.Name && d.FeatureLevel >= LevelSettings {
		// Revoke the node's join tokens, because joining with one of them would restore the old name.
		d.revokeJoinTokens(n)
	}

	former := n.Name
	set(&n.Name, c.Name)
	set(&n.Ports, c.Ports)
	set(&n.HostKeys, c.HostKeys)
	if len(c.Addresses) > 0 {
		n.Addresses = c.Addresses
	}

	if err := d.checkUnique(n); err != nil {
		return err
	}
	if err := d.linkJob(c.Job); err != nil {
		return err
	}
	return d.checkRename(n, former)
}

// checkUnique returns an error if another node uses the name or an address of n. The roster would
// refuse duplicates, too, but the errors here have the same wording as Ganeti's.
func (d *draft) checkUnique(n *Node) error {
	for _, other := range d.SortedNodes() {
		if other.UUID == n.UUID {
			continue
		}

		if other.Name == n.Name {
			return inUse(n.Name)
		}
		for _, a := range n.Addresses {
			if slices.Contains(other.Addresses, a) {
				return conflict("New node ip address(es) conflict with existing node %s", other.Name)
			}
		}

		if d.certifies(other, n) {
			return conflict("services of node %s still get certificates with the name or an address that node %s would have", other.Name, n.Name).
				WithHint("%s was changed over the remote API. If that is right, run on the master, "+
					"as root: gnt-cluster grants confirm %s", other.Name, other.Name)
		}
	}
	return nil
}

func (c *NodeCerts) apply(d *draft) error {
	n, err := d.node(c.Node)
	if err != nil {
		return err
	}

	switch c.Kind {
	case CertServer:
		err = renewPins(&n.Server, c.Pins)
		n.Certs.Server = keepNewer(n.Certs.Server, c.Cert)
	case CertIdentity:
		err = renewPins(&n.Identity, c.Pins)
		n.Certs.Identity = keepNewer(n.Certs.Identity, c.Cert)
	default:
		err = c.renewKeys(n)
	}
	if err != nil {
		return err
	}

	return d.linkJob(c.Job)
}

// renewKeys applies c to one of the keys that only a master candidate has: its client certificate, its
// SSH keys or its signing key.
func (c *NodeCerts) renewKeys(n *Node) error {
	if n.Keys == nil {
		return conflict("node %s is not a master candidate, so it has no %.20s keys", n.Name, c.Kind)
	}

	keys := *n.Keys
	n.Keys = &keys

	switch c.Kind {
	case CertCandidate:
		if err := renewPins(&keys.Client, c.Pins); err != nil {
			return err
		}
		n.Certs.Candidate = keepNewer(n.Certs.Candidate, c.Cert)
		if len(c.Cert) == 0 && !slices.Contains(keys.Client, cluster.DigestOf(n.Certs.Candidate)) {
			n.Certs.Candidate = nil // the stored certificate is the one that c retires
		}
		return n.checkCandidateCert()
	case CertSSH:
		if err := keepsOne(n, c.SSH); err != nil {
			return err
		}
		keys.SSH = c.SSH
	case CertSigning:
		keys.Signing, keys.RenewSigning = c.Signing, false
	default:
		return badFormat("certificate kind %.40q", c.Kind)
	}
	return nil
}

// keepsOne refuses a new list of SSH keys that has no key in common with the old one.
func keepsOne(n *Node, next []cluster.SSHKey) error {
	kept := slices.ContainsFunc(next, func(k cluster.SSHKey) bool { return slices.ContainsFunc(n.Keys.SSH, k.Equal) })
	if !kept && len(next) > 0 && len(n.Keys.SSH) > 0 {
		return conflict("the new list of SSH keys of node %s keeps none of the old one", n.Name)
	}
	return nil
}

func renewPins(pins *[]cluster.Digest, to []cluster.Digest) error {
	if !slices.ContainsFunc(to, func(d cluster.Digest) bool { return slices.Contains(*pins, d) }) {
		return conflict("the new list of pins keeps none of the old one")
	}
	*pins = to
	return nil
}

func keepNewer(old, cert []byte) []byte {
	if len(cert) == 0 {
		return old
	}
	return cert
}

func (c *NodeRemove) apply(d *draft) error {
	n, err := d.node(c.Node)
	if err != nil {
		return err
	}
	if n.UUID == d.Master {
		return conflict("Node is the master node, failover to another node is required")
	}

	delete(d.Nodes, n.UUID)
	d.addTombstone(n)
	d.revokeJoinTokens(n)

	if err := d.setVoters(c.Voters); err != nil {
		return err
	}
	return d.linkJob(c.Job)
}

// revokeJoinTokens revokes the join tokens for the UUID or name of n, so that a delayed join request
// cannot undo the node's removal or rename.
func (d *draft) revokeJoinTokens(n *Node) {
	table := maps.Clone(d.JoinTokens)
	for id, r := range table {
		if r.Node != n.UUID && r.Name != n.Name {
			continue
		}
		if revoked, err := r.Revoke(); err == nil {
			table[id] = revoked
		}
	}
	d.JoinTokens = table
}
