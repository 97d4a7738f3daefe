package candmap

import (
	"net/netip"

	"rolekey/cluster"
)

// Settings are the properties of the whole cluster that every node needs. The roster's
// index contains them from format 2 on.
type Settings struct {
	Name    cluster.Name           `json:"name"`           // of the cluster
	Address *cluster.MasterAddress `json:"master_address"` // null: there is none
	// These exist from feature level 3 on.
	SSH    *cluster.SSHSettings `json:"ssh,omitempty"`    // nil: the defaults
	CA     [][]byte             `json:"ca,omitempty"`     // DER certificates of the trusted authorities; the first one issues certificates
	Gossip []cluster.Digest     `json:"gossip,omitempty"` // SHA-256 of the gossip keys; nodes send with the first one
	// These exist from feature level 4 on. Only a recovery reads them.
	Access []byte `json:"access,omitempty"` // a hash of MarkSize bytes for each person or user with access
	Lock   *Lock  `json:"lock,omitempty"`   // nil: the candidates never locked their data
	// Grants exists from feature level 5 on: the hash of what nodes know of the authorities
	// for services; zero if there are none.
	Grants cluster.Digest `json:"grants,omitzero"`
}

// MarkSize is the size of one hash in Settings.Access.
const MarkSize = 16

// Lock says whether the candidates lock their data, and how often that has changed.
type Lock struct {
	On         bool   `json:"on"`
	Generation uint64 `json:"generation"`
}

// RosterNode is what every node knows of another node.
type RosterNode struct {
	UUID        cluster.NodeID   `json:"uuid"`
	Incarnation uint64           `json:"incarnation"`
	Name        cluster.Name     `json:"name"`
	Addresses   []netip.Addr     `json:"addresses"`
	Ports       cluster.Ports    `json:"ports"`
	Flags       cluster.Flags    `json:"flags"`
	HostKeys    []cluster.SSHKey `json:"host_keys"` // of its sshd
	Server      []cluster.Digest `json:"server"`    // 1..2 SHA-256 of the SubjectPublicKeyInfo of its server certificate
	Identity    []cluster.Digest `json:"identity"`  // 1..2, the same for its identity certificate
	// Grants exists from feature level 5 on: the hash of what the node gets for its services;
	// zero if it gets nothing.
	Grants cluster.Digest `json:"grants,omitzero"`
}
