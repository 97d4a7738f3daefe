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
	Incarnation uint64           `json:"incarnation"` // how many times this node has been added to the cluster
	Name        cluster.Name     `json:"name"`
	Addresses   []netip.Addr     `json:"addresses"`
	Ports       cluster.Ports    `json:"ports"`
	Flags       cluster.Flags    `json:"flags"`
	HostKeys    []cluster.SSHKey `json:"host_keys"`
	Server      []cluster.Digest `json:"server"`   // pins of the server key: one, or two during a renewal
	Identity    []cluster.Digest `json:"identity"` // pins of the identity key: one, or two during a renewal
	Certs       Certs            `json:"certs"`
	Keys        *CandidateKeys   `json:"keys"` // set exactly while the node is a candidate
	Voter       bool             `json:"voter"`
	Joined      bool             `json:"joined"` // the node has used its identity certificate at least once
	CTime       time.Time        `json:"ctime"`
	MTime       time.Time        `json:"mtime"`
	Serial      int              `json:"serial"`
	Tags        []string         `json:"tags"`

	// WasCandidate is set if the node lost the candidate role by being set offline or through a
	// recovery. In the first case it becomes a candidate again when it is set online. For the second,
	// see AwaitsPromotion.
	WasCandidate bool `json:"was_candidate,omitempty"`

	// StaysOut is set after an administrator has demoted the node, or if a node that was a candidate
	// before a recovery has been drained or offline. Only an administrator can promote it again.
	StaysOut bool `json:"stays_out,omitempty"`

	// RenewBefore is set if the node has missed a certificate renewal. Its certificates issued before
	// this time must still be replaced.
	RenewBefore time.Time `json:"renew_before,omitzero"`

	// HostKeysIssued is the date of the newest stored report in which the node announced its SSH host
	// keys.
	HostKeysIssued  time.Time        `json:"host_keys_issued,omitzero"`
	PendingHostKeys *PendingHostKeys `json:"pending_host_keys,omitempty"`

	// Issued records the service certificates that were issued to the node.
	Issued *Issued `json:"issued,omitempty"`

	// Confirmed holds the node's properties as the administrator last approved them. It is set only
	// while a change to the node awaits confirmation, for example a change made over the remote API.
	// Meanwhile, the node receives a grant only if the approved properties qualify for the grant too.
	Confirmed *grants.Facts `json:"confirmed,omitempty"`

	// HeldGrants is nonzero if a recovery could not determine the node's grants. The roster then
	// publishes this digest, so that the node keeps the files that it has until the administrator
	// confirms its grants.
	HeldGrants cluster.Digest `json:"held_grants,omitzero"`

	// KeepsRevoked makes the node keep the files of grants that it has lost. After the cluster was
	// recovered from an older state, these files may hold data that the state lacks.
	//
	// The flag is set if the node loses a grant while HeldGrants is set, or before the node has
	// reported its last map from before the recovery. The files stay until the administrator confirms
	// the node's grants, or until the report has arrived and HeldGrants is zero.
	KeepsRevoked bool `json:"keeps_revoked,omitempty"`

	// Isolation tracks the steps that the node must complete before it can be in a scope. It is empty
	// or IsolationEnding while the node is master capable.
	Isolation Isolation `json:"isolation,omitempty"`

	// WasScoped, also called the scope mark, is set when a person's scope first gives access to the
	// node. That person is root on the node and may leave anything behind. The flag therefore outlasts
	// the scope, and stays until the administrator makes the node master capable.
	WasScoped bool `json:"was_scoped,omitempty"`

	// Ganeti holds the node's role in the adopted Ganeti cluster. It is zero if no Ganeti cluster is
	// adopted.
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
	Client  []cluster.Digest   `json:"client"` // SHA-256 digests of one or two client certificates in DER
	Signing candmap.SigningKey `json:"signing"`
	SSH     []cluster.SSHKey   `json:"ssh"` // up to two keys

	// RenewSigning is set if the node has missed a renewal, so that its signing key must still be
	// replaced.
	RenewSigning bool `json:"renew_signing,omitempty"`
}

// listed reports whether the candidate map lists the node as a master candidate.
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
		WithHint("if a node is not needed, gnt-node remove NODE makes room; more machines need a second cluster")
}
