package candmap

import (
	"bytes"
	"crypto/ed25519"
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
)

// The payloadType values for the four formats of the candidate map. Format 2 adds the people who may
// log in. Format 3 adds who may move the master role. Format 4 adds scopes and SSH key options. See
// Map.Type.
const (
	MapType  = "application/vnd.rolekey.map.v1+json"
	MapType2 = "application/vnd.rolekey.map.v2+json"
	MapType3 = "application/vnd.rolekey.map.v3+json"
	MapType4 = "application/vnd.rolekey.map.v4+json"
)

// Map is one version of the candidate map. It lists every certificate and key that gives access to
// other nodes, so leaving one out revokes it.
//
// Each version is complete in itself. So a node that has missed some versions needs only the newest
// one, and those that changed who may sign maps. Signatures cover the JSON encoding, whose members are
// in the same order as these fields; see candmap/README.rst.
type Map struct {
	Cluster         cluster.UUID     `json:"cluster"`
	Epoch           uint64           `json:"epoch"`
	Version         uint64           `json:"version"`
	Previous        cluster.Digest   `json:"previous"` // hash of the previous map's payload; zero in the first map
	Issued          time.Time        `json:"issued"`   // UTC, whole milliseconds
	LeaseSeconds    uint32           `json:"lease_seconds"`
	SSHLeaseSeconds uint32           `json:"ssh_lease_seconds"`
	Policy          cluster.Policy   `json:"policy"`
	SSHReach        cluster.SSHReach `json:"ssh_reach"`
	Master          cluster.NodeID   `json:"master"` // zero if there is no master
	Candidates      []Candidate      `json:"candidates"`
	Roster          cluster.Digest   `json:"roster"` // hash of the roster's index document
	Recovery        Recovery         `json:"recovery"`

	// PeopleLeaseSeconds and People exist in map format 2 and later.
	PeopleLeaseSeconds uint32   `json:"people_lease_seconds,omitzero"`
	People             []Person `json:"people,omitzero"` // sorted by name; nil in map format 1

	// FailoverBy specifies who may move the master role. It is empty in map formats 1 and 2, where
	// every voter may take over as master.
	FailoverBy cluster.FailoverBy `json:"failover_by,omitzero"`

	// MinRSABits is the minimum size of people's RSA keys. In map formats before 4 it is zero, which
	// means cluster.DefaultMinRSABits. The fields below also exist only in format 4.
	MinRSABits int `json:"min_rsa_bits,omitzero"`

	// ScopeNodes lists the nodes to which a ScopedPerson may log in, or could in the past. The list is
	// sorted by UUID. Each element of Scopes is a subset of this list: the nodes to which a particular
	// person may log in.
	ScopeNodes   []cluster.NodeID `json:"scope_nodes,omitempty"`
	Scopes       []NodeSet        `json:"scopes,omitempty"`
	ScopedPeople []ScopedPerson   `json:"scoped_people,omitempty"` // sorted by name
}

// Candidate is the map's entry for one master candidate, a node that may act as root on the cluster.
// Map.Candidates is sorted by UUID.
type Candidate struct {
	UUID        cluster.NodeID   `json:"uuid"`
	Incarnation uint64           `json:"incarnation"`
	Name        cluster.Name     `json:"name"`
	Addresses   []netip.Addr     `json:"addresses"`    // 1 to MaxAddresses addresses, the primary one first
	MasterdPort uint16           `json:"masterd_port"` // port on which the node's masterd serves RPC
	Voter       bool             `json:"voter"`
	Client      []cluster.Digest `json:"client"`  // SHA-256 hashes of 1 or 2 DER client certificates
	Signing     SigningKey       `json:"signing"` // Ed25519 public key
	SSH         []cluster.SSHKey `json:"ssh"`     // up to 2 SSH public keys
	From        []netip.Prefix   `json:"from"`    // up to MaxFrom source networks for the SSH keys; required if there are keys
}

// Recovery lists the keys that may sign a map with new voters when a majority of the current voters is
// lost.
type Recovery struct {
	Threshold uint8        `json:"threshold"` // how many of Keys must sign; 0 with no keys disables recovery
	Keys      []SigningKey `json:"keys"`
}

// Person is an administrator who may log in as root. An entry of Map.People has access to every node,
// and a ScopedPerson only to some nodes.
type Person struct {
	Name  string           `json:"name"`
	Until time.Time        `json:"until"` // when the access expires; zero means never
	SSH   []cluster.SSHKey `json:"ssh"`   // 1 to MaxPersonKeys public keys
	From  []netip.Prefix   `json:"from"`  // source networks allowed for the keys; empty means anywhere

	// Options holds the authorized_keys options for the person's hardware security keys. It is empty in
	// map formats before 4.
	Options cluster.OptionsByKey `json:"options,omitempty"`
}

// SigningKey is an Ed25519 public key (RFC 8032), base64 in JSON.
type SigningKey []byte

// Public returns the key for crypto/ed25519.
func (k SigningKey) Public() ed25519.PublicKey { return ed25519.PublicKey(k) }

// At returns the version of the map, by which maps are ordered.
func (m *Map) At() cluster.Version { return cluster.Version{Epoch: m.Epoch, Version: m.Version} }

// Lease returns how long a node trusts the map without a new beacon.
func (m *Map) Lease() time.Duration { return time.Duration(m.LeaseSeconds) * time.Second }

// SSHLease returns how far in the future nodes set the expiry-time option of candidates' keys in
// authorized_keys.
func (m *Map) SSHLease() time.Duration { return time.Duration(m.SSHLeaseSeconds) * time.Second }

// ManagesSSH reports whether the cluster manages SSH access, which is the case if the map has an SSH
// key of at least one candidate or person.
func (m *Map) ManagesSSH() bool {
	return len(m.People)+len(m.ScopedPeople) > 0 || slices.ContainsFunc(m.Candidates, func(c Candidate) bool { return len(c.SSH) > 0 })
}

// PeopleLease returns how far in the future nodes set the expiry-time option of people's keys in
// authorized_keys.
func (m *Map) PeopleLease() time.Duration { return time.Duration(m.PeopleLeaseSeconds) * time.Second }

// Type returns the payloadType of the map.
func (m *Map) Type() string {
	switch {
	case m.MinRSABits != 0:
		return MapType4
	case m.FailoverBy != "":
		return MapType3
	case m.People != nil:
		return MapType2
	}
	return MapType
}

// TypeOfMap returns the payloadType of an encoded map. payload is not parsed or validated, so it must
// come from Map.Encode.
func TypeOfMap(payload []byte) string {
	// A substring search is enough: no string value in a map contains a quotation mark, so these
	// patterns can only match JSON member names.
	switch {
	case bytes.Contains(payload, []byte(`,"min_rsa_bits":`)):
		return MapType4
	case bytes.Contains(payload, []byte(`,"failover_by":"`)):
		return MapType3
	case bytes.Contains(payload, []byte(`,"people":[`)):
		return MapType2
	}
	return MapType
}

// IsMapType reports whether documents of this payloadType are candidate maps.
func IsMapType(payloadType string) bool {
	return payloadType == MapType || payloadType == MapType2 || payloadType == MapType3 || payloadType == MapType4
}
