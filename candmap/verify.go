package candmap

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"rolekey/cluster"
)

// ErrKnown is returned when the map to verify is the one already in force, so there is nothing to do.
var ErrKnown = errors.New("map is already known")

// Verified is a map whose signatures have been verified. It is created by Genesis or Follow, and is
// immutable.
type Verified struct {
	*Map
	Envelope Envelope
	Hash     cluster.Digest

	own basis // the keys that must sign the next map

	// by holds the keys against which this map was verified. It may be nil for a map that was loaded
	// from the store or accepted because of a trusted hash.
	by       *basis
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

// Candidate returns the map's entry for the node id, or nil if that node is not a candidate.
func (v *Verified) Candidate(id cluster.NodeID) *Candidate {
	i, ok := slices.BinarySearchFunc(v.Candidates, id, func(c Candidate, id cluster.NodeID) int {
		return bytes.Compare(c.UUID[:], id[:])
	})
	if !ok {
		return nil
	}
	return &v.Candidates[i]
}

// ByClient returns the candidate whose client certificate has the digest d, or nil. It does not
// allocate.
func (v *Verified) ByClient(d cluster.Digest) *Candidate { return v.byClient[d] }

// ChangesAuthority reports whether v differs from prev in its epoch, voter keys or recovery settings.
// It is true if prev is nil. Nodes keep such maps for ever.
func (v *Verified) ChangesAuthority(prev *Verified) bool {
	return prev == nil || v.Epoch != prev.Epoch || !v.own.Equal(prev.own.Authority)
}

// ForkError reports that voters signed two conflicting documents for one map version. The cause is an
// attack, or a voter whose disk was copied. Both envelopes are kept as evidence.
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

// Genesis verifies a map without an earlier map to check it against. The map's hash must equal pin,
// which comes from a trusted source (a join token or the local administrator), and a majority of the
// map's own voters must have signed it.
func Genesis(env Envelope, pin cluster.Digest) (*Verified, error) {
	if err := env.checkMap(); err != nil {
		return nil, wrapCode("verify map", err)
	}
	if env.Hash() != pin {
		return nil, cluster.Errorf(cluster.CodeBadSignature, "verify map: its hash is %s, but the trusted hash is %s", env.Hash().Short(), pin.Short())
	}

	// The payload matches the trusted hash, so it may be parsed before its signatures are verified.
	m, err := env.decodeMap()
	if err != nil {
		return nil, err
	}

	if !m.Authority().signedByVoters(newProof(env)) {
		return nil, cluster.Errorf(cluster.CodeBadSignature, "verify map %s: no majority of its voters signed it", m.At())
	}
	return newVerified(m, env, nil), nil
}

// Follow verifies the map in env against the map in force, the argument held. It returns the new map if
// that map is strictly newer. If env contains the map in force, Follow returns ErrKnown, which is not a
// failure. Other errors carry a cluster error code.
func Follow(held *Verified, env Envelope) (*Verified, error) { return FollowAged(held, env, false) }

// FollowAged is like Follow, for a node that may have been offline for a long time. If trustExpired is
// true, it rejects every map that changes the signing authority, because the keys in the node's current
// map may have been stolen in the meantime.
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

// explainSameVersion returns the error for a map m that has the same version as v but different
// content: a ForkError if m is validly signed, and otherwise an error about missing signatures.
func (v *Verified) explainSameVersion(m *Map, signed *proof) error {
	if v.own.checkSignatures(m, signed) || (v.by != nil && v.by.checkSignatures(m, signed)) {
		return newFork(v.Envelope, signed.Envelope, v.At())
	}
	return newUnsignedError(v)
}

// follow verifies that m, which has a higher version than v, is a valid successor of v.
func (v *Verified) follow(m *Map, signed *proof, trustExpired bool) (*Verified, error) {
	if !v.own.checkSignatures(m, signed) {
		return nil, newUnsignedError(v)
	}
	if m.Epoch == v.Epoch && m.Version == v.Version+1 && m.Previous != v.Hash {
		return nil, newFork(v.Envelope, signed.Envelope, v.At())
	}

	// Copy v.own, because a pointer into v would keep every older map from being garbage collected.
	by := v.own
	next := newVerified(m, signed.Envelope, &by)
	if trustExpired && next.ChangesAuthority(v) {
		return nil, cluster.Errorf(cluster.CodeTrustExpired,
			"verify map %s: it changes who may sign maps, and this node has received no map and no beacon for more than %d days",
			m.At(), TrustPeriod/(24*time.Hour)).
			WithHint("compare the hash %s with gnt-cluster map on the master, then run: noded trust %s", next.Hash, next.Hash)
	}
	return next, nil
}

// FollowChain starts from the given map and verifies envs in order, each against the newest map
// accepted so far. It skips envelopes that do not yield a newer map.
//
// It returns the newest map reached, which may be the starting map, and the accepted envelopes. It also
// returns an error if an envelope after the last accepted one failed to verify.
func FollowChain(held *Verified, envs []Envelope) (*Verified, []Envelope, error) {
	vs, err := followChain(held, envs, func(*Verified) bool { return false })
	taken := make([]Envelope, len(vs))
	for i, v := range vs {
		taken[i], held = v.Envelope, v
	}
	return held, taken, err
}

// followChain implements FollowChain, and returns the accepted maps. The callback reports whether the
// TrustPeriod has expired. It is called before each envelope, with the newest map reached so far.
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
		case errors.Is(ferr, ErrKnown):
			// This map is already held, so errors from the envelopes before it do not matter.
			if len(taken) == 0 {
				err = ferr
			}
		case cluster.CodeOf(err) == cluster.CodeTrustExpired:
			// Keep the earlier error about expired trust, because it explains the later failures.
		case cluster.CodeOf(ferr) != cluster.CodeMapOlder || (len(taken) == 0 && err == nil):
			err = ferr
		}
	}

	return taken, err
}

// VerifyBeacon verifies and decodes the beacon in env. The beacon must be signed by a majority of the
// given map's voters, and must be for that map or a later version.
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
