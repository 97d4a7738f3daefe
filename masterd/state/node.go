package state

import (
	"fmt"
	"net/netip"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/grants"
)

// Node is the intended state of a node. Its slices are replaced, never modified.
type Node struct {
	UUID        cluster.NodeID   `json:"uuid"`
	Incarnation uint64           `json:"incarnation"` // counts admissions of this node
	Name        cluster.Name     `json:"name"`
	Addresses   []netip.Addr     `json:"addresses"`
	Ports       cluster.Ports    `json:"ports"`
	Flags       cluster.Flags    `json:"flags"`
	HostKeys    []cluster.SSHKey `json:"host_keys"`
	Server      []cluster.Digest `json:"server"`   // pins: one, or two while a renewal overlaps
	Identity    []cluster.Digest `json:"identity"` // same
	Certs       Certs            `json:"certs"`
	Keys        *CandidateKeys   `json:"keys"` // set exactly while the node is a candidate
	Voter       bool             `json:"voter"`
	Joined      bool             `json:"joined"` // it has used its identity certificate
	CTime       time.Time        `json:"ctime"`
	MTime       time.Time        `json:"mtime"`
	Serial      int              `json:"serial"`
	Tags        []string         `json:"tags"`
	// WasCandidate is set while the node is offline if it was a candidate before. It
	// becomes a candidate again when it is set online.
	WasCandidate bool `json:"was_candidate,omitempty"`
	// StaysOut is set after an administrator has demoted the node. Only an administrator
	// can promote it again.
	StaysOut bool `json:"stays_out,omitempty"`
	// RenewBefore is set while a renewal has not reached the node. Certificates issued
	// before this time must be replaced.
	RenewBefore time.Time `json:"renew_before,omitzero"`
	// HostKeysIssued is the time of the newest statement about HostKeys.
	HostKeysIssued  time.Time        `json:"host_keys_issued,omitzero"`
	PendingHostKeys *PendingHostKeys `json:"pending_host_keys,omitempty"`
	// Issued counts the certificates for services that the node got.
	Issued *Issued `json:"issued,omitempty"`
	// Confirmed is set while the node was changed over the remote API and root has not
	// confirmed that: the node gets no grant that it would not get with these facts.
	Confirmed *grants.Facts `json:"confirmed,omitempty"`
	// HeldGrants is set after a recovery that did not know what the node gets: the node keeps
	// what it has until root confirms its grants.
	HeldGrants cluster.Digest `json:"held_grants,omitzero"`
	// KeepsRevoked is set if the node lost grants while it was held, or unheard since a recovery.
	// It keeps their files until root confirms its grants, or it is heard and not held.
	KeepsRevoked bool `json:"keeps_revoked,omitempty"`
	// Isolation is empty or IsolationEnding while the node is master capable.
	Isolation Isolation `json:"isolation,omitempty"`
	// WasScoped is set from the time when the node is first in a scope until root makes it master
	// capable. A scoped person may have left anything on it.
	WasScoped bool `json:"was_scoped,omitempty"`
	// Ganeti is zero unless the cluster runs beside a Ganeti.
	Ganeti GanetiNode `json:"ganeti,omitzero"`
}

// Certs holds the newest certificates of a node, in DER, so that a lost reply can be sent
// again. They are public.
type Certs struct {
	Server    []byte `json:"server"`
	Identity  []byte `json:"identity"`
	Candidate []byte `json:"candidate"` // empty unless the node is a candidate
}

// CandidateKeys holds the public halves of a candidate's keys.
type CandidateKeys struct {
	Client  []cluster.Digest   `json:"client"` // 1..2 SHA-256 of the DER client certificate
	Signing candmap.SigningKey `json:"signing"`
	SSH     []cluster.SSHKey   `json:"ssh"` // 0..2
	// RenewSigning is set while a renewal has not reached the node. Its signing key must
	// be replaced.
	RenewSigning bool `json:"renew_signing,omitempty"`
}

// listed reports whether the map lists the node.
func (n *Node) listed() bool {
	return n.Flags.MasterCandidate && !n.Flags.Offline && !n.Flags.Drained && n.Keys != nil
}

// from returns the node's addresses as networks.
func (n *Node) from() []netip.Prefix {
	from := make([]netip.Prefix, len(n.Addresses))
	for i, a := range n.Addresses {
		from[i] = netip.PrefixFrom(a, a.BitLen())
	}
	return from
}

func (n *Node) candidate() candmap.Candidate {
	return candmap.Candidate{
		UUID:        n.UUID,
		Incarnation: n.Incarnation,
		Name:        n.Name,
		Addresses:   n.Addresses,
		MasterdPort: n.Ports.Masterd,
		Voter:       n.Voter,
		Client:      n.Keys.Client,
		Signing:     n.Keys.Signing,
		SSH:         n.Keys.SSH,
		From:        n.from(),
	}
}

func (n *Node) rosterNode() candmap.RosterNode {
	return candmap.RosterNode{
		UUID:        n.UUID,
		Incarnation: n.Incarnation,
		Name:        n.Name,
		Addresses:   n.Addresses,
		Ports:       n.Ports,
		Flags:       n.Flags,
		HostKeys:    n.HostKeys,
		Server:      n.Server,
		Identity:    n.Identity,
	}
}

// check checks the consistency of one node. It omits what the encoders of map and roster
// check.
func (n *Node) check() error {
	switch {
	case n.UUID.IsZero() || n.Incarnation == 0:
		return fmt.Errorf("node %s: UUID and incarnation must be set", n.Name)
	case !n.Flags.Valid():
		return fmt.Errorf("node %s: flags contradict each other: master_candidate=%t, drained=%t, offline=%t, master_capable=%t",
			n.Name, n.Flags.MasterCandidate, n.Flags.Drained, n.Flags.Offline, n.Flags.MasterCapable)
	case n.Flags.MasterCandidate != (n.Keys != nil):
		return fmt.Errorf("node %s: a master candidate needs candidate keys, and nobody else has them", n.Name)
	case n.Voter && !n.Flags.MasterCandidate:
		return fmt.Errorf("node %s: votes but is not a master candidate", n.Name)
	case max(len(n.Certs.Server), len(n.Certs.Identity), len(n.Certs.Candidate)) > MaxCertificate:
		return fmt.Errorf("node %s: a certificate over %d bytes", n.Name, MaxCertificate)
	case n.Keys == nil && len(n.Certs.Candidate) > 0:
		return fmt.Errorf("node %s: a candidate certificate without candidate keys", n.Name)
	}
	if err := n.checkHostKeys(); err != nil {
		return err
	}
	return CheckTags(n.Tags)
}

// CheckTags checks that the tags are sorted, unique, and consist of the characters that
// Ganeti allows.
func CheckTags(tags []string) error {
	for i, t := range tags {
		if err := cluster.CheckTag(t); err != nil {
			return err
		}
		if i > 0 && tags[i-1] >= t {
			return fmt.Errorf("tags are not sorted")
		}
	}
	return nil
}

// RoomFor refuses a new node if the cluster is full. A known node can still be admitted
// again.
func (s *State) RoomFor(name cluster.Name) error {
	if len(s.Nodes) < MaxNodes || s.NodeByName(name) != nil {
		return nil
	}
	return cluster.Errorf(cluster.CodeConflict, "this cluster has %d nodes, and a cluster can have no more", len(s.Nodes)).
		WithHint("gnt-node remove NODE makes room; more machines need a second cluster")
}
