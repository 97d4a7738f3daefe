package wire

import (
	"net/netip"
	"time"

	"rolekey/cluster"
)

// NodeDetails is what the cluster knows about a node beyond Ganeti's object.
type NodeDetails struct {
	Certificates []NodeCertificate `json:"certificates"`
	Client       []cluster.Digest  `json:"client"`    // of a candidate's certificates, in the map
	Signing      []byte            `json:"signing"`   // a candidate's Ed25519 public key; null: no candidate
	HostKeys     []string          `json:"host_keys"` // fingerprints, as ssh-keygen -l prints them
	SSHKeys      []string          `json:"ssh_keys"`  // of a candidate's root key
	HeadEpoch    uint64            `json:"head_epoch"`
	HeadVersion  uint64            `json:"head_version"` // of the newest map
	LastContact  *time.Time        `json:"last_contact"` // with this master; null: none yet
	RPCUntil     *time.Time        `json:"rpc_until"`    // when it stops trusting the map if it gets no news
	SSHUntil     *time.Time        `json:"ssh_until"`
	// EndUnknown says why RPCUntil and SSHUntil are not known, if a clock is wrong.
	EndUnknown string   `json:"end_unknown,omitempty"`
	Pending    []string `json:"pending"` // for people: what is not yet as it should be

	PendingHostKeys *PendingHostKeys `json:"pending_host_keys,omitempty"`

	Isolation string `json:"isolation,omitempty"`  // confirmed, complete or ending; only complete allows scopes
	WasScoped bool   `json:"was_scoped,omitempty"` // it is or was in a scope
}

// PendingHostKeys are SSH host keys that a master candidate reports and the roster does
// not list.
type PendingHostKeys struct {
	HostKeys []string       `json:"host_keys"` // fingerprints
	SSHPort  uint16         `json:"ssh_port"`
	Since    time.Time      `json:"since"`
	Rejected bool           `json:"rejected"`
	Digest   cluster.Digest `json:"digest"` // names them in a HostKeysDecision
}

// HostKeysDecision accepts or rejects the pending host keys that Digest names. It is
// refused if others are pending by then.
type HostKeysDecision struct {
	Digest cluster.Digest `json:"digest"`
	Reject bool           `json:"reject,omitempty"`
}

// NodeCertificate is the newest certificate of a kind that was issued to a node.
type NodeCertificate struct {
	Kind      string           `json:"kind"` // server, identity or candidate
	Digest    cluster.Digest   `json:"digest"`
	Pins      []cluster.Digest `json:"pins"` // of the keys that the roster accepts; of a candidate: none
	Name      cluster.Name     `json:"name"`
	Addresses []netip.Addr     `json:"addresses"`
	NotBefore time.Time        `json:"not_before"`
	NotAfter  time.Time        `json:"not_after"`
	RenewAt   time.Time        `json:"renew_at"`
}
