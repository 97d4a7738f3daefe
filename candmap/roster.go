package candmap

import (
	"net/netip"

	"rolekey/cluster"
)

// Settings are the cluster-wide properties that every node needs. They are stored in the roster's index
// document, in format 2 and later.
type Settings struct {
	Name    cluster.Name           `json:"name"`           // name of the cluster
	Address *cluster.MasterAddress `json:"master_address"` // IP address that the master holds; nil if there is none

	// SSH, CA and Gossip are set in clusters at feature level 3 or higher.
	SSH    *cluster.SSHSettings `json:"ssh,omitempty"`    // nil means cluster.DefaultSSHSettings
	CA     [][]byte             `json:"ca,omitempty"`     // DER certificates of the trusted CAs, the issuing CA first
	Gossip []cluster.Digest     `json:"gossip,omitempty"` // SHA-256 hashes of the gossip keys; nodes send with the first key

	// Access and Lock can be set at feature level 4 or higher. They are needed only when the cluster is
	// recovered.
	//
	// Access describes the access rights of people and API users. It is a concatenation of hashes of
	// these rights, with MarkSize bytes for each hash.
	Access []byte `json:"access,omitempty"`
	Lock   *Lock  `json:"lock,omitempty"` // nil if autolock was never turned on

	// Grants is the hash of the data that nodes receive about the service CAs. It is zero if there are
	// no service CAs, or if the feature level is below 5.
	Grants cluster.Digest `json:"grants,omitzero"`
}

// MarkSize is the size of one hash in Settings.Access.
const MarkSize = 16

// Lock records the state of autolock, which keeps the candidates' secrets unreadable after a reboot.
// Generation increases when autolock is turned on or off, and whenever the candidates must replace
// their lock keys.
type Lock struct {
	On         bool   `json:"on"`
	Generation uint64 `json:"generation"`
}

// RosterNode is the roster's entry for one node: the identity, addresses and public keys that all other
// nodes know.
type RosterNode struct {
	UUID        cluster.NodeID   `json:"uuid"`
	Incarnation uint64           `json:"incarnation"`
	Name        cluster.Name     `json:"name"`
	Addresses   []netip.Addr     `json:"addresses"`
	Ports       cluster.Ports    `json:"ports"`
	Flags       cluster.Flags    `json:"flags"`
	HostKeys    []cluster.SSHKey `json:"host_keys"` // public host keys of the node's sshd
	Server      []cluster.Digest `json:"server"`    // 1 or 2 SHA-256 hashes of the server certificate's SubjectPublicKeyInfo
	Identity    []cluster.Digest `json:"identity"`  // 1 or 2 SHA-256 hashes of the identity certificate's SubjectPublicKeyInfo

	// Grants is the hash of the list of credentials that the node receives for its services. It is zero
	// if the node receives none, or if the feature level is below 5.
	Grants cluster.Digest `json:"grants,omitzero"`
}
