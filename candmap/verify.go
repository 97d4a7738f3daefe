package candmap

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"rolekey/cluster"
)

// ErrKnown says that a map is the one in force, so there is nothing to do.
var ErrKnown = errors.New("map is already known")

// Verified is a map with verified signatures. Only Genesis and Follow return one; it
// never changes.
type Verified struct {
	*Map
	Envelope Envelope
	Hash     cluster.Digest

	own      basis  // the authority that must sign the next map
	by       *basis // the authority that permitted this map; nil if it was pinned or loaded
	byClient map[cluster.Digest]*Candidate
}

func newVerified(m *Map, env Envelope, by *basis) *Verified {
	v := &Verified{Map: m, Envelope: env, Hash: env.Hash(), by: by, byClient: map[cluster.Digest]*Candidate{}}
	v.own = basis{Authority: m.Authority(), epoch: m.Epoch}
	for i := range m.Candidates {
		c := &m.Candidates[i]
		for _, d := range c.Client {
			v.byClient[d] = c
		}
	}
	return v
}

// Candidate returns the entry of a node, or nil.
func (v *Verified) Candidate(id cluster.NodeID) *Candidate {
	i, ok := slices.BinarySearchFunc(v.Candidates, id, func(c Candidate, id cluster.NodeID) int {
		return bytes.Compare(c.UUID[:], id[:])
	})
	if !ok {
		return nil
	}
	return &v.Candidates[i]
}

// ByClient returns the entry with this client certificate, or nil. It does not
// allocate.
func (v *Verified) ByClient(d cluster.Digest) *Candidate { return v.byClient[d] }

// ChangesAuthority reports whether v has another authority than prev. Such versions stay
// in the chain for ever.
func (v *Verified) ChangesAuthority(prev *Verified) bool {
	return prev == nil || v.Epoch != prev.Epoch || !v.own.Equal(prev.own.Authority)
}

// ForkError proves that voters signed two documents for one version: an attack, or a
// voter whose disk was copied. Both envelopes are kept as evidence.
type ForkError struct {
	Held, Other Envelope
	err         *cluster.Error
}

func newFork(held, other Envelope, at cluster.Version) *ForkError {
	return &ForkError{Held: held, Other: other, err: cluster.Errorf(cluster.CodeMapFork,
		"two signed documents exist for map %s: %s and %s", at, held.Hash().Short(), other.Hash().Short()).
		WithHint("signing keys were misused or a voter's disk was copied; run gnt-cluster verify")}
}

// Error implements error.
func (f *ForkError) Error() string { return f.err.Error() }

// Unwrap returns the *cluster.Error with code map_fork.
func (f *ForkError) Unwrap() error { return f.err }

// Genesis verifies a first map. Its hash must be pin, which comes from a trusted source
// (a join token or local root), and a majority of its own voters must have signed
// it.
func Genesis(env Envelope, pin cluster.Digest) (*Verified, error) {
	if err := env.checkMap(); err != nil {
		return nil, wrapCode("verify map", err)
	}
	if env.Hash() != pin {
		return nil, cluster.Errorf(cluster.CodeBadSignature, "verify map: its hash is %s, but the trusted hash is %s", env.Hash().Short(), pin.Short())
	}
	// The pin proves the payload, so it may be parsed.
	m, err := env.decodeMap()
	if err != nil {
		return nil, err
	}
	if !m.Authority().signedByVoters(newProof(env)) {
		return nil, cluster.Errorf(cluster.CodeBadSignature, "verify map %s: no majority of its voters signed it", m.At())
	}
	return newVerified(m, env, nil), nil
}

// Follow verifies a map against the one in force and returns it if it is strictly newer.
// Errors carry a code. ErrKnown is not a failure.
func Follow(held *Verified, env Envelope) (*Verified, error) { return FollowAged(held, env, false) }

// FollowAged is Follow for a node that may have been offline for long. If its trust has
// expired, keys of its authority may have been stolen, so it refuses every change of
// authority.
func FollowAged(held *Verified, env Envelope, trustExpired bool) (*Verified, error) {
	if err := env.checkMap(); err != nil {
		return nil, wrapCode("verify map", err)
	}
	if env.Hash() == held.Hash {
		return nil, ErrKnown
	}

	signed := newProof(env)
	if !held.own.hasEnoughSignatures(signed) && !held.by.hasEnoughSignatures(signed) {
		return nil, newUnsignedError(held)
	}

	m, err := env.decodeMap()
	if err != nil {
		return nil, err
	}
	if m.Cluster != held.Cluster {
		return nil, cluster.Errorf(cluster.CodeBadSignature, "verify map: it belongs to another cluster, %s", m.Cluster)
	}

	switch m.At().Compare(held.At()) {
	case -1:
		return nil, newOlderError("map", m.At(), held.At())
	case 0:
		return nil, held.explainSameVersion(m, signed)
	}
	return held.follow(m, signed, trustExpired)
}

// explainSameVersion returns the error for another payload of the version in force.
func (v *Verified) explainSameVersion(m *Map, signed *proof) error {
	if v.own.checkSignatures(m, signed) || (v.by != nil && v.by.checkSignatures(m, signed)) {
		return newFork(v.Envelope, signed.Envelope, v.At())
	}
	return newUnsignedError(v)
}

// follow verifies a newer map.
func (v *Verified) follow(m *Map, signed *proof, trustExpired bool) (*Verified, error) {
	if !v.own.checkSignatures(m, signed) {
		return nil, newUnsignedError(v)
	}
	if m.Epoch == v.Epoch && m.Version == v.Version+1 && m.Previous != v.Hash {
		return nil, newFork(v.Envelope, signed.Envelope, v.At())
	}
	by := v.own // a copy: a pointer into v would keep every older map alive
	next := newVerified(m, signed.Envelope, &by)
	if trustExpired && next.ChangesAuthority(v) {
		return nil, cluster.Errorf(cluster.CodeTrustExpired,
			"verify map %s: it changes who may sign maps, and this node has received no map and no beacon for more than %d days",
			m.At(), TrustPeriod/(24*time.Hour)).
			WithHint("compare the hash %s with gnt-cluster map on the master, then run: noded trust %s", next.Hash, next.Hash)
	}
	return next, nil
}

// FollowChain follows the envelopes in the given order, and skips those that do not lead
// to a newer map. It returns the newest map reached, the envelopes that led to it, and an
// error if a later one did not verify. If none is newer, it returns held.
func FollowChain(held *Verified, envs []Envelope) (*Verified, []Envelope, error) {
	vs, err := followChain(held, envs, func(*Verified) bool { return false })
	taken := make([]Envelope, len(vs))
	for i, v := range vs {
		taken[i], held = v.Envelope, v
	}
	return held, taken, err
}

// followChain calls expired before each step, to learn whether trust in the newest map
// reached so far has expired.
func followChain(held *Verified, envs []Envelope, expired func(*Verified) bool) (taken []*Verified, err error) {
	if len(envs) > MaxChain {
		return nil, cluster.Errorf(cluster.CodeTooLarge, "%d maps at once, the limit is %d", len(envs), MaxChain)
	}

	var fork *ForkError
	for _, env := range envs {
		next, ferr := FollowAged(held, env, expired(held))
		switch {
		case ferr == nil:
			taken = append(taken, next)
			held = next
			err = nil
		case errors.As(ferr, &fork):
			return taken, ferr
		case errors.Is(ferr, ErrKnown): // errors of the maps before it do not matter
			if len(taken) == 0 {
				err = ferr
			}
		case cluster.CodeOf(err) == cluster.CodeTrustExpired: // it explains the later failures
		case cluster.CodeOf(ferr) != cluster.CodeMapOlder || (len(taken) == 0 && err == nil):
			err = ferr
		}
	}

	return taken, err
}

// VerifyBeacon verifies that a majority of held's voters signed a beacon for held or a
// later version.
func VerifyBeacon(held *Verified, env Envelope) (*Beacon, error) {
	if err := env.check(BeaconType, MaxBeaconPayload); err != nil {
		return nil, wrapCode("verify beacon", err)
	}
	if !held.own.signedByVoters(newProof(env)) {
		return nil, cluster.Errorf(cluster.CodeBadSignature, "verify beacon: no majority of the voters of map %s signed it", held.At())
	}
	b, err := DecodeBeacon(env.Payload)
	if err != nil {
		return nil, err
	}
	switch order := b.At().Compare(held.At()); {
	case b.Cluster != held.Cluster:
		return nil, cluster.Errorf(cluster.CodeBadSignature, "verify beacon: it belongs to another cluster, %s", b.Cluster)
	case order < 0:
		return nil, newOlderError("beacon", b.At(), held.At())
	case order == 0 && b.Map != held.Hash:
		return nil, newFork(held.Envelope, env, held.At())
	}
	return b, nil
}

func newUnsignedError(held *Verified) error {
	return cluster.Errorf(cluster.CodeBadSignature, "verify map: it lacks the signatures that map %s requires", held.At()).
		WithHint("if the voters have changed since then, this node first needs the maps in between")
}

func newOlderError(what string, at, held cluster.Version) error {
	return cluster.Errorf(cluster.CodeMapOlder, "verify %s: version %s is older than %s", what, at, held)
}
