package state

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/pki"
)

// PendingHostKeys holds new SSH host keys that a master candidate has reported and that the
// administrator has not accepted yet. Meanwhile the roster keeps the old keys.
type PendingHostKeys struct {
	Keys     []cluster.SSHKey `json:"keys"` // sorted as in pki.Hosts
	Port     uint16           `json:"port"`
	Since    time.Time        `json:"since"`
	Rejected bool             `json:"rejected,omitempty"` // the administrator rejected them; the node still reports them
}

// Digest returns a hash of the pending keys and port. A decision must quote it, so that administrators
// cannot accept keys that they have not seen.
func (p *PendingHostKeys) Digest() (cluster.Digest, error) {
	b, err := marshal(struct {
		Keys []cluster.SSHKey `json:"keys"`
		Port uint16           `json:"port"`
	}{p.Keys, p.Port})
	return cluster.DigestOf(b), err
}

func (p *PendingHostKeys) matchesClaim(keys []cluster.SSHKey, port uint16) bool {
	return p != nil && p.Port == port && sameHostKeys(p.Keys, keys)
}

func sameHostKeys(a, b []cluster.SSHKey) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(k cluster.SSHKey) bool { return !slices.ContainsFunc(b, k.Equal) })
}

// HostKeysClaim is a node's report of the host keys and port of its own sshd. The master has already
// checked the report's signature and time. For a regular node it takes effect at once. For a master
// candidate, which other nodes trust more, the administrator must confirm it.
type HostKeysClaim struct {
	Node        cluster.NodeID   `json:"node"`
	Incarnation uint64           `json:"incarnation"`
	Issued      time.Time        `json:"issued"`
	Keys        []cluster.SSHKey `json:"keys"`
	Port        uint16           `json:"port"`
}

// HostKeysDecision is the administrator's decision on pending host keys.
type HostKeysDecision struct {
	Node   cluster.NodeID `json:"node"`
	Digest cluster.Digest `json:"digest"` // digest of the keys that the administrator saw
	Accept bool           `json:"accept"`
	Job    *JobUpdate     `json:"job,omitempty"`
}

// HostKeysVerdict is the outcome of a node's report of its SSH host keys.
type HostKeysVerdict string

// Values of HostKeysVerdict. The method Commits reports which of them change the state.
const (
	HostKeysCurrent  HostKeysVerdict = "current"   // the roster already contains these keys
	HostKeysAccepted HostKeysVerdict = "accepted"  // the keys go into the roster
	HostKeysPending  HostKeysVerdict = "pending"   // the administrator must decide
	HostKeysWaits    HostKeysVerdict = "waits"     // the keys are already waiting for a decision
	HostKeysRejected HostKeysVerdict = "rejected"  // the administrator has rejected these keys
	HostKeysWithdraw HostKeysVerdict = "withdrawn" // the node reports the old keys again
)

// Commits reports whether the verdict changes the state.
func (v HostKeysVerdict) Commits() bool {
	return v == HostKeysAccepted || v == HostKeysPending || v == HostKeysWithdraw
}

// JudgeHostKeys returns the verdict on a claim, or an error if the claim is refused.
func (s *State) JudgeHostKeys(c *HostKeysClaim) (HostKeysVerdict, error) {
	n := s.Nodes[c.Node]
	switch {
	case n == nil:
		return "", cluster.Errorf(cluster.CodeNotInRoster, "node %s is not in the cluster", c.Node)
	case n.Incarnation != c.Incarnation:
		return "", cluster.Errorf(cluster.CodeIdentityMismatch,
			"the statement is of incarnation %d of node %s, which is in incarnation %d", c.Incarnation, n.Name, n.Incarnation)
	case !validTime(c.Issued) || c.Port == 0 || len(c.Keys) == 0 || len(c.Keys) > pki.MaxHostKeys:
		return "", badFormat("host keys of node %s: want a time, a port and 1 to %d keys", n.Name, pki.MaxHostKeys)
	case !c.Issued.After(n.HostKeysIssued) && !s.isMisdated(n.HostKeysIssued, c.Issued):
		// Refuse a claim that is not newer than the stored one, unless the stored date is so far ahead
		// that it must be wrong. c.Issued can be trusted, because the master has checked it.
		return "", conflict("node %s has said something newer of its host keys, at %s", n.Name, n.HostKeysIssued.Format(time.RFC3339Nano)).
			WithHint("the node's clock was set back, or an old statement was sent again")
	}

	ports := n.Ports
	ports.SSH = c.Port
	if !ports.Valid() {
		return "", badFormat("host keys of node %s: port %d of its sshd is another daemon's", n.Name, c.Port)
	}

	if err := s.foreignHostKey(n, c.Keys); err != nil {
		return "", err
	}
	return n.judge(c), nil
}

func (n *Node) judge(c *HostKeysClaim) HostKeysVerdict {
	current := n.Ports.SSH == c.Port && sameHostKeys(n.HostKeys, c.Keys)
	switch p := n.PendingHostKeys; {
	case current && p != nil:
		return HostKeysWithdraw
	case current:
		return HostKeysCurrent
	case p.matchesClaim(c.Keys, c.Port) && p.Rejected:
		return HostKeysRejected
	case n.Flags.MasterCandidate || n.WasCandidate:
		if p.matchesClaim(c.Keys, c.Port) {
			return HostKeysWaits
		}
		return HostKeysPending
	}
	return HostKeysAccepted
}

// foreignHostKey refuses a host key that belongs to another node. Otherwise somebody with
// the identity of one member could impersonate another machine. Machines made from one
// image may share keys from the start; verify reports them.
func (s *State) foreignHostKey(n *Node, keys []cluster.SSHKey) error {
	for _, other := range s.SortedNodes() {
		if other.UUID == n.UUID {
			continue
		}

		theirs := other.HostKeys
		if other.PendingHostKeys != nil {
			theirs = slices.Concat(theirs, other.PendingHostKeys.Keys)
		}

		for _, k := range keys {
			if slices.ContainsFunc(theirs, k.Equal) && !slices.ContainsFunc(n.HostKeys, k.Equal) {
				return cluster.Errorf(cluster.CodeAlreadyExists, "node %s claims a host key of node %s", n.Name, other.Name).
					WithHint("a machine that was copied from another needs host keys of its own: gnt-cluster verify -v on the master prints the commands")
			}
		}
	}
	return nil
}

func (c *HostKeysClaim) apply(d *draft) error {
	verdict, err := d.JudgeHostKeys(c)
	if err != nil {
		return err
	}
	if !verdict.Commits() {
		return conflict("the host keys of node %s: %s; there is nothing to change", d.Nodes[c.Node].Name, verdict)
	}

	n, err := d.node(c.Node)
	if err != nil {
		return err
	}

	n.HostKeysIssued = c.Issued
	switch verdict {
	case HostKeysAccepted:
		n.HostKeys = c.Keys
		n.Ports.SSH = c.Port
		n.PendingHostKeys = nil
	case HostKeysPending:
		n.PendingHostKeys = &PendingHostKeys{Keys: c.Keys, Port: c.Port, Since: d.now}
	default:
		n.PendingHostKeys = nil
	}
	return nil
}

func (c *HostKeysDecision) apply(d *draft) error {
	n, err := d.node(c.Node)
	if err != nil {
		return err
	}

	p := n.PendingHostKeys
	if p == nil {
		return conflict("Node %s has no host keys that wait for a decision", n.Name)
	}
	if digest, err := p.Digest(); err != nil || digest != c.Digest {
		return conflict("Node %s has reported other host keys in the meantime", n.Name).
			WithHint("if you changed them on that machine, look again: gnt-node accept-host-keys %s", n.Name)
	}

	if !c.Accept {
		rejected := *p
		rejected.Rejected = true
		n.PendingHostKeys = &rejected
		return d.linkJob(c.Job)
	}

	if err := d.foreignHostKey(n, p.Keys); err != nil {
		return err
	}
	n.HostKeys = p.Keys
	n.Ports.SSH = p.Port
	n.PendingHostKeys = nil
	return d.linkJob(c.Job)
}

// checkHostKeys checks the fields about host keys in a decoded state.
func (n *Node) checkHostKeys() error {
	if !n.HostKeysIssued.IsZero() && !validTime(n.HostKeysIssued) {
		return badFormat("node %s: time of its host keys", n.Name)
	}

	p := n.PendingHostKeys
	if p == nil {
		return nil
	}

	if p.Port == 0 || len(p.Keys) == 0 || len(p.Keys) > pki.MaxHostKeys || !validTime(p.Since) {
		return badFormat("node %s: pending host keys", n.Name)
	}
	for i, k := range p.Keys {
		if len(k.Blob) == 0 || len(k.Blob) > maxHostKeyBlob || (i > 0 && pki.CompareHostKeys(p.Keys[i-1], k) >= 0) {
			return badFormat("node %s: pending host keys", n.Name)
		}
	}
	return nil
}
