// Package candmaptest builds candidate maps, beacons and rosters for tests from small
// numbers. Number n stands for one node with one set of keys, and gives the same bytes in
// every test. The package also has a Store in memory, in which each operation can be made
// to fail.
//
// Use it in tests only: anybody can compute its keys. Its functions panic on impossible
// requests.
package candmaptest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// Epoch0 is when the first map of a test cluster was issued.
var Epoch0 = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// Cluster is the UUID of the test cluster.
var Cluster = uuid(0xc1, 0)

func uuid(kind byte, n int) cluster.UUID {
	u := cluster.UUID(bytes.Repeat([]byte{kind}, 16))
	binary.BigEndian.PutUint16(u[14:], uint16(n))
	u[6], u[8] = 0x40|u[6]&0x0f, 0x80|u[8]&0x3f
	return u
}

// NodeID returns the UUID of test node n. The UUIDs sort in the order of n.
func NodeID(n int) cluster.NodeID { return uuid(0xaa, n) }

// Name is the host name of node n.
func Name(n int) cluster.Name { return cluster.Name(fmt.Sprintf("node%d.example.com", n)) }

// Addr is the address of node n.
func Addr(n int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, byte(n >> 8), byte(n)}) }

// Key returns the signing key of node n. Its seed is the byte n, repeated 32 times.
func Key(n int) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(n)}, ed25519.SeedSize))
}

// Public returns the public key of Key(n).
func Public(n int) candmap.SigningKey {
	return candmap.SigningKey(Key(n).Public().(ed25519.PublicKey))
}

// Pin returns a deterministic fake digest for node n. kind, such as "client", distinguishes the digests
// of one node.
func Pin(kind string, n int) cluster.Digest {
	return cluster.DigestOf(fmt.Appendf(nil, "%s %d", kind, n))
}

// SSHKey is an Ed25519 SSH public key of node n.
func SSHKey(kind string, n int) cluster.SSHKey {
	pub := Pin(kind, n)
	blob := binary.BigEndian.AppendUint32(nil, 11)
	blob = append(blob, "ssh-ed25519"...)
	blob = binary.BigEndian.AppendUint32(blob, 32)
	return cluster.SSHKey{Type: "ssh-ed25519", Blob: append(blob, pub[:]...)}
}

// Candidate returns the candidate map's entry for node n.
func Candidate(n int, voter bool) candmap.Candidate {
	return candmap.Candidate{
		UUID: NodeID(n), Incarnation: 1, Name: Name(n), Addresses: []netip.Addr{Addr(n)}, MasterdPort: 1812,
		Voter: voter, Client: []cluster.Digest{Pin("client", n)}, Signing: Public(n),
		SSH: []cluster.SSHKey{SSHKey("ssh", n)}, From: []netip.Prefix{netip.PrefixFrom(Addr(n), 32)},
	}
}

// Map returns a map of epoch 1, version 1, with the given nodes as voters and the first of them as
// master. The caller may modify it.
func Map(voters ...int) *candmap.Map {
	m := &candmap.Map{
		Cluster: Cluster, Epoch: 1, Version: 1, Issued: Epoch0, LeaseSeconds: 120, SSHLeaseSeconds: 86400,
		Policy: cluster.PolicyStrict, SSHReach: cluster.ReachCandidates, Master: NodeID(voters[0]),
		Roster: Pin("roster", 0),
	}
	SetVoters(m, voters...)
	return m
}

// SetVoters replaces the candidates by these voters. The first one becomes master unless
// the old master is among them.
func SetVoters(m *candmap.Map, voters ...int) {
	m.Candidates = nil
	for _, n := range slices.Sorted(slices.Values(voters)) {
		m.Candidates = append(m.Candidates, Candidate(n, true))
	}
	if !slices.ContainsFunc(m.Candidates, func(c candmap.Candidate) bool { return c.UUID == m.Master }) {
		m.Master = NodeID(voters[0])
	}
}

// SetRecovery sets the recovery threshold of m, and sets its recovery keys to Public(n) for each n in
// keys.
func SetRecovery(m *candmap.Map, threshold int, keys ...int) {
	m.Recovery = candmap.Recovery{Threshold: uint8(threshold)}
	for _, n := range keys {
		m.Recovery.Keys = append(m.Recovery.Keys, Public(n))
	}
	slices.SortFunc(m.Recovery.Keys, func(a, b candmap.SigningKey) int { return bytes.Compare(a, b) })
}

// Person returns an administrator with the given name and one SSH key, which is derived from n.
func Person(name string, n int) candmap.Person {
	return candmap.Person{Name: name, SSH: []cluster.SSHKey{SSHKey("person", n)}}
}

// SetPeople sets the people of m and their lease, which raises the map to at least format 2. people
// must be sorted by name.
func SetPeople(m *candmap.Map, people ...candmap.Person) {
	m.PeopleLeaseSeconds, m.People = 30*86400, append([]candmap.Person{}, people...)
}

// SetFailoverBy sets m.FailoverBy, which raises the map to at least format 3.
func SetFailoverBy(m *candmap.Map, by cluster.FailoverBy) {
	if m.People == nil {
		SetPeople(m)
	}
	m.FailoverBy = by
}

// SetScopeNodes raises m to format 4, sets m.ScopeNodes to the given nodes, and removes all scopes and
// scoped people.
func SetScopeNodes(m *candmap.Map, nodes ...cluster.NodeID) {
	SetFailoverBy(m, cmp.Or(m.FailoverBy, cluster.FailoverByVoters))
	m.MinRSABits, m.Scopes, m.ScopedPeople = cmp.Or(m.MinRSABits, cluster.DefaultMinRSABits), nil, nil
	m.ScopeNodes = slices.SortedFunc(slices.Values(nodes), func(a, b cluster.NodeID) int { return bytes.Compare(a[:], b[:]) })
}

// Next returns the version after prev, issued one minute later and otherwise unchanged.
func Next(prev *candmap.Map) *candmap.Map {
	b, err := prev.Encode()
	must(err)
	m, err := candmap.DecodeMap(b)
	must(err)
	m.Version, m.Previous, m.Issued = m.Version+1, cluster.DigestOf(b), m.Issued.Add(time.Minute)
	return m
}

// Seal encodes m and signs it with Key(n) for each n in signers.
func Seal(m *candmap.Map, signers ...int) candmap.Envelope {
	b, err := m.Encode()
	must(err)
	return SealBytes(m.Type(), b, signers...)
}

// Verified signs m with the keys of the nodes in signers, and returns it in the verified form in which
// a receiver holds it.
func Verified(m *candmap.Map, signers ...int) *candmap.Verified {
	env := Seal(m, signers...)
	v, err := candmap.Genesis(env, env.Hash())
	must(err)
	return v
}

// SealBytes returns an envelope with an arbitrary payload, signed with Key(n) for each n in signers.
func SealBytes(payloadType string, payload []byte, signers ...int) candmap.Envelope {
	env := candmap.Envelope{PayloadType: payloadType, Payload: payload}
	for _, n := range signers {
		sig, err := candmap.Sign(Key(n), payloadType, payload)
		must(err)
		env = candmap.Merge(env, sig)
	}
	return env
}

// Beacon returns a beacon which says that m was current at t.
func Beacon(m *candmap.Map, t time.Time, signers ...int) candmap.Envelope {
	payload, err := m.Encode()
	must(err)
	b := candmap.Beacon{Cluster: m.Cluster, Epoch: m.Epoch, Version: m.Version, Map: cluster.DigestOf(payload), Time: candmap.Stamp(t)}
	doc, err := b.Encode()
	must(err)
	return SealBytes(candmap.BeaconType, doc, signers...)
}

// RosterNode is the entry of node n in the roster.
func RosterNode(n int) candmap.RosterNode {
	return candmap.RosterNode{
		UUID: NodeID(n), Incarnation: 1, Name: Name(n), Addresses: []netip.Addr{Addr(n)}, Ports: cluster.DefaultPorts,
		Flags: cluster.Flags{MasterCapable: true, VMCapable: true}, HostKeys: []cluster.SSHKey{SSHKey("host", n)},
		Server: []cluster.Digest{Pin("server", n)}, Identity: []cluster.Digest{Pin("identity", n)},
	}
}

// Roster returns a roster that contains RosterNode(n) for each n in nodes.
func Roster(nodes ...int) *candmap.Roster {
	var list []candmap.RosterNode
	for _, n := range nodes {
		list = append(list, RosterNode(n))
	}
	r, err := BuildRoster(list, nil)
	must(err)
	return r
}

// Docs returns the documents of r as a list, as Keeper.Deliver takes them.
func Docs(r *candmap.Roster) (docs [][]byte) {
	for _, b := range r.Docs() {
		docs = append(docs, b)
	}
	return docs
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// BuildRoster returns a roster that has no predecessor.
func BuildRoster(nodes []candmap.RosterNode, settings *candmap.Settings) (*candmap.Roster, error) {
	return (*candmap.Roster)(nil).Next(nodes, settings)
}

// Install gives k its first map, as if a join token had named that map.
func Install(ctx context.Context, k *candmap.Keeper, first candmap.Envelope, docs [][]byte) (candmap.Ack, error) {
	return k.Join(ctx, first, first.Hash(), nil, docs)
}
