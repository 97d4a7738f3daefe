package candmap

import (
	"bytes"
	"crypto/ed25519"
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
)

// The payloadTypes of a candidate map: format 1; format 2, which lists people as well;
// format 3, which also says who may move the master role; and format 4, which adds scopes and
// options of keys. See Map.Type.
const (
	MapType  = "application/vnd.rolekey.map.v1+json"
	MapType2 = "application/vnd.rolekey.map.v2+json"
	MapType3 = "application/vnd.rolekey.map.v3+json"
	MapType4 = "application/vnd.rolekey.map.v4+json"
)

// Map is one version of the candidate map. It lists every certificate and key that has power over
// other nodes, so leaving one out revokes it.
//
// Each version is complete in itself, so a node that has missed some needs only the newest and
// those that changed the voters. Signatures cover the encoding, and the fields are in its order;
// see candmap/README.rst.
type Map struct {
	Cluster         cluster.UUID     `json:"cluster"`
	Epoch           uint64           `json:"epoch"`
	Version         uint64           `json:"version"`
	Previous        cluster.Digest   `json:"previous"` // of the previous payload; zero in version 1
	Issued          time.Time        `json:"issued"`   // UTC, whole milliseconds
	LeaseSeconds    uint32           `json:"lease_seconds"`
	SSHLeaseSeconds uint32           `json:"ssh_lease_seconds"`
	Policy          cluster.Policy   `json:"policy"`
	SSHReach        cluster.SSHReach `json:"ssh_reach"`
	Master          cluster.NodeID   `json:"master"` // zero: none
	Candidates      []Candidate      `json:"candidates"`
	Roster          cluster.Digest   `json:"roster"` // of the roster's index
	Recovery        Recovery         `json:"recovery"`
	// The next two members exist from format 2 on.
	PeopleLeaseSeconds uint32   `json:"people_lease_seconds,omitzero"`
	People             []Person `json:"people,omitzero"` // by name; nil: format 1
	// FailoverBy is empty below format 3. Then every voter may take the master role.
	FailoverBy cluster.FailoverBy `json:"failover_by,omitzero"`
	// MinRSABits is the least size of people's RSA keys. It is zero below format 4, which means
	// cluster.DefaultMinRSABits. Only format 4 has the members that follow.
	MinRSABits int `json:"min_rsa_bits,omitzero"`
	// ScopeNodes are the sorted nodes that are, or have been, in a scope.
	ScopeNodes   []cluster.NodeID `json:"scope_nodes,omitempty"`
	Scopes       []NodeSet        `json:"scopes,omitempty"`
	ScopedPeople []ScopedPerson   `json:"scoped_people,omitempty"` // by name
}

// Candidate is one node that may act, sorted by UUID in the map.
type Candidate struct {
	UUID        cluster.NodeID   `json:"uuid"`
	Incarnation uint64           `json:"incarnation"`
	Name        cluster.Name     `json:"name"`
	Addresses   []netip.Addr     `json:"addresses"`    // 1..MaxAddresses, the first is the primary one
	MasterdPort uint16           `json:"masterd_port"` // where its masterd serves RPC
	Voter       bool             `json:"voter"`
	Client      []cluster.Digest `json:"client"`  // 1..2 SHA-256 of the DER client certificate
	Signing     SigningKey       `json:"signing"` // Ed25519 public key
	SSH         []cluster.SSHKey `json:"ssh"`     // 0..2
	From        []netip.Prefix   `json:"from"`    // where its SSH keys may come from; 1..MaxFrom if there is one
}

// Recovery lists the keys that may replace the authority when the majority of its voters
// is lost.
type Recovery struct {
	Threshold uint8        `json:"threshold"` // 0 with no keys: no recovery
	Keys      []SigningKey `json:"keys"`
}

// Person is an administrator who logs in as root: to every node, or as a ScopedPerson to some.
type Person struct {
	Name  string           `json:"name"`
	Until time.Time        `json:"until"` // when the access ends; zero: it does not end by itself
	SSH   []cluster.SSHKey `json:"ssh"`   // 1..MaxPersonKeys
	From  []netip.Prefix   `json:"from"`  // where the keys may come from; none: anywhere
	// Options are those of the keys that are security keys. Only format 4 has any.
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

// SSHLease returns how far ahead the expiry-time of authorized keys is set.
func (m *Map) SSHLease() time.Duration { return time.Duration(m.SSHLeaseSeconds) * time.Second }

// ManagesSSH reports whether the cluster manages SSH. Then the map has a key of at least
// one candidate or person.
func (m *Map) ManagesSSH() bool {
	return len(m.People)+len(m.ScopedPeople) > 0 || slices.ContainsFunc(m.Candidates, func(c Candidate) bool { return len(c.SSH) > 0 })
}

// PeopleLease returns how far ahead the expiry-time of people's keys is set.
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

// TypeOfMap returns the payloadType of the encoded map that this program made.
func TypeOfMap(payload []byte) string {
	// No text in a map has a quotation mark, so these are the members themselves.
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
