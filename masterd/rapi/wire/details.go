package wire

import (
	"net/netip"
	"time"

	"rolekey/cluster"
)

// NodeDetails holds information about a node that is not part of the Ganeti-compatible Node object.
type NodeDetails struct {
	Certificates []NodeCertificate `json:"certificates"`
	Client       []cluster.Digest  `json:"client"`    // digests of the node's candidate certificates, as listed in the map
	Signing      []byte            `json:"signing"`   // Ed25519 public signing key; null unless the node is a master candidate
	HostKeys     []string          `json:"host_keys"` // fingerprints, as ssh-keygen -l prints them
	SSHKeys      []string          `json:"ssh_keys"`  // fingerprints of a master candidate's SSH keys for root
	HeadEpoch    uint64            `json:"head_epoch"`
	HeadVersion  uint64            `json:"head_version"` // version of the cluster's newest map
	LastContact  *time.Time        `json:"last_contact"` // the node's last contact with this master; null if none yet
	RPCUntil     *time.Time        `json:"rpc_until"`    // when the node stops trusting its map unless it receives an update
	SSHUntil     *time.Time        `json:"ssh_until"`

	// EndUnknown is set if a wrong clock makes the expiry times RPCUntil and SSHUntil unknown. It holds
	// the explanation.
	EndUnknown string `json:"end_unknown,omitempty"`

	Pending []string `json:"pending"` // human-readable descriptions of what is still outstanding for the node

	PendingHostKeys *PendingHostKeys `json:"pending_host_keys,omitempty"`

	// Isolation tracks whether administrators who are limited to some nodes may get access to this
	// node. That is possible only in the phase "complete". The phases are:
	//   - "confirmed": the node has master_capable=no, but has yet to report that it holds none of a
	//     master candidate's keys and data.
	//   - "complete": the node has reported that.
	//   - "ending": the node is master capable again, but has yet to confirm that the sessions of those
	//     administrators have ended.
	Isolation string `json:"isolation,omitempty"`

	// WasScoped is true if an administrator who is limited to some nodes has or had access to this
	// node. Making the node master capable clears the flag.
	WasScoped bool `json:"was_scoped,omitempty"`
}

// PendingHostKeys describes SSH host keys that a master candidate has reported but that are not in the
// roster, the cluster's signed list of nodes and their keys.
type PendingHostKeys struct {
	HostKeys []string       `json:"host_keys"` // fingerprints of the reported keys
	SSHPort  uint16         `json:"ssh_port"`
	Since    time.Time      `json:"since"`
	Rejected bool           `json:"rejected"`
	Digest   cluster.Digest `json:"digest"` // identifies this set of keys in a HostKeysDecision
}

// HostKeysDecision is the body of a request to accept or reject the pending host keys identified by
// Digest. The request is refused if the node's pending keys have changed in the meantime.
type HostKeysDecision struct {
	Digest cluster.Digest `json:"digest"`
	Reject bool           `json:"reject,omitempty"`
}

// NodeCertificate describes the most recent certificate of one kind that was issued to a node.
type NodeCertificate struct {
	Kind   string         `json:"kind"` // server, identity or candidate
	Digest cluster.Digest `json:"digest"`

	// Pins holds the digests of the public keys that the roster accepts for this kind of certificate.
	// It is empty for the kind "candidate".
	Pins      []cluster.Digest `json:"pins"`
	Name      cluster.Name     `json:"name"`
	Addresses []netip.Addr     `json:"addresses"`
	NotBefore time.Time        `json:"not_before"`
	NotAfter  time.Time        `json:"not_after"`
	RenewAt   time.Time        `json:"renew_at"`
}
