// Package signer signs maps and beacons on behalf of this voter.
//
// A signer signs only maps that it can derive from this node's own raft log, and beacons for such maps.
// It signs only for the leader of the current raft term. It never signs two different maps with the
// same version, even after a crash, because it records the newest signed map on disk before it returns
// the signature.
package signer

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/candmap"
	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// signWait is how long a signing request waits for the requested map version to appear in this node's
// raft log.
const signWait = 3 * time.Second

// Raft is the part of the raft node that the signer uses.
type Raft interface {
	State() *state.State
	Watch() <-chan struct{}
	Term() uint64
	Leader() raft.ServerID
}

// ErrClockOnly means that this voter refuses to sign a beacon, although the beacon's time agrees with
// the voter's clock. It is returned if the local administrator has evicted the master listed in the
// beacon's map.
var ErrClockOnly = errors.New("the clocks agree, and the voters sign no beacon for the map in force")

// Config holds the dependencies of a Signer.
type Config struct {
	Raft  Raft
	Self  cluster.NodeID
	Keys  func() []ed25519.PrivateKey // returns the signing keys; the key listed in the map comes first
	Store raft.StableStore            // persists the version and hash of the newest signed map
	Now   func() time.Time

	// Evicted reports whether an administrator on this node has evicted the given node. If Evicted is
	// nil, no node is evicted.
	Evicted func(cluster.NodeID) bool
}

// Signer signs maps and beacons for one voter. Its methods may be called concurrently.
//
// Nodes accept whatever a majority of the voters has signed, so a Signer does not trust the master's
// request. It takes the map from its own raft log, and checks the time against its own clock. Any two
// majorities share a voter, so each version has only one valid map as long as no Signer signs two maps
// with the same version.
type Signer struct {
	cfg Config

	writing chan struct{} // acts as a mutex that guards last and its copy on disk
	last    lastSigned

	newest atomic.Pointer[cluster.Version] // copy of last.Version, readable without waiting for a disk write
}

// New returns a Signer. It loads the record of the newest signed map from cfg.Store.
func New(cfg Config) (*Signer, error) {
	last, err := readLastSigned(cfg.Store)
	if err != nil {
		return nil, err
	}
	s := &Signer{cfg: cfg, last: last, writing: make(chan struct{}, 1)}
	s.newest.Store(&last.Version)
	return s, nil
}

// Newest returns the newest map version that this voter signed.
func (s *Signer) Newest() cluster.Version { return *s.newest.Load() }

// Sign signs the map or beacon that peer requests. peer must be the current raft leader. While this
// node's signing key is being replaced, Sign returns two signatures for a map, the first of them made
// with the key that the map lists.
func (s *Signer) Sign(ctx context.Context, peer cluster.NodeID, req rpc.SignRequest) ([]candmap.Signature, error) {
	if err := s.checkLeader(peer, req.Term); err != nil {
		return nil, err
	}

	keys := s.cfg.Keys()
	if len(keys) == 0 {
		return nil, cluster.Errorf(cluster.CodeUnavailable, "this node holds no signing key")
	}

	switch {
	case candmap.IsMapType(req.PayloadType):
		return s.signMap(ctx, keys, peer, req)
	case req.PayloadType == candmap.BeaconType:
		return s.signBeacon(keys, req)
	default:
		return nil, cluster.Errorf(cluster.CodeUnsupportedFormat, "documents of type %.60q are not signed here", req.PayloadType)
	}
}

// isEvicted reports whether an administrator on this machine has evicted the node id.
func (s *Signer) isEvicted(id cluster.NodeID) bool { return s.cfg.Evicted != nil && s.cfg.Evicted(id) }

// checkLeader returns an error unless peer is the raft leader and term is the current term. It also
// refuses a leader that an administrator on this machine has evicted.
func (s *Signer) checkLeader(peer cluster.NodeID, term uint64) error {
	if s.isEvicted(peer) {
		return cluster.Errorf(cluster.CodeEvicted, "root on this voter has evicted the leader; nothing is signed for it")
	}
	leader, _, err := consensus.ParseServerID(s.cfg.Raft.Leader())
	if now := s.cfg.Raft.Term(); err != nil || leader != peer || term != now {
		return cluster.Errorf(cluster.CodeNotMaster, "signatures go to the leader of raft term %d only", now)
	}
	return nil
}

func (s *Signer) signMap(ctx context.Context, keys []ed25519.PrivateKey, leader cluster.NodeID, req rpc.SignRequest) ([]candmap.Signature, error) {
	if newest := s.Newest(); newest.Newer(req.Version) {
		// This voter has already signed a newer map than the requested one. Wait until the newer map
		// appears in the state, because after a restart the raft log may not have been replayed that
		// far.
		if _, err := s.awaitEntry(ctx, newest); err != nil {
			return nil, err
		}
	}

	entry, err := s.awaitEntry(ctx, req.Version)
	if err == nil {
		err = s.checkLeader(leader, req.Term) // the leader may have changed during the wait
	}
	if err != nil {
		return nil, err
	}

	if entry.Hash != req.Hash {
		return nil, cluster.Errorf(cluster.CodeMapFork, "this voter's log yields another map %s: %s, not %s", req.Version, entry.Hash.Short(), req.Hash.Short())
	}
	if st := s.cfg.Raft.State(); st.FeatureLevel >= state.LevelLeaders && st.Replaced(entry) {
		// A wrong clock dated this map in the future, and a later map has replaced it. If this map were
		// signed, somebody could wait for the future date and replay a beacon with that date. Nodes
		// would then take the outdated map to be current.
		return nil, cluster.Errorf(cluster.CodeMapOlder, "a wrong clock dated map %s, and a later one has replaced it", entry.Version)
	}

	m, err := candmap.DecodeMap(entry.Payload)
	if err != nil {
		return nil, err
	}
	if err := s.checkTimeAndMaster(m, entry, leader); err != nil {
		return nil, err
	}

	if err := s.recordSigning(entry); err != nil {
		return nil, err
	}
	return signWith(s.orderKeys(keys, m), candmap.TypeOfMap(entry.Payload), entry.Payload)
}

// orderKeys returns keys reordered so that the key that m lists for this node comes first.
func (s *Signer) orderKeys(keys []ed25519.PrivateKey, m *candmap.Map) []ed25519.PrivateKey {
	for _, c := range m.Candidates {
		for i, k := range keys {
			if c.UUID == s.cfg.Self && bytes.Equal(candmap.PublicHalf(k), c.Signing) {
				return append([]ed25519.PrivateKey{k}, slices.Delete(slices.Clone(keys), i, i+1)...)
			}
		}
	}
	return keys
}

func signWith(keys []ed25519.PrivateKey, payloadType string, payload []byte) (sigs []candmap.Signature, err error) {
	for _, k := range keys {
		sig, err := candmap.Sign(k, payloadType, payload)
		if err != nil {
			return nil, err
		}
		sigs = append(sigs, sig)
	}
	return sigs, nil
}

// awaitEntry returns the map with version v from this node's replicated state, waiting up to signWait
// for it to appear.
func (s *Signer) awaitEntry(ctx context.Context, v cluster.Version) (state.ChainEntry, error) {
	ctx, cancel := context.WithTimeout(ctx, signWait)
	defer cancel()

	for {
		changed := s.cfg.Raft.Watch()
		if e, ok := s.cfg.Raft.State().Entry(v); ok {
			return e, nil
		}

		select {
		case <-changed:
		case <-ctx.Done():
			var err error = cluster.Errorf(cluster.CodeNotFound, "this voter's log does not hold map %s", v)
			if errors.Is(context.Cause(ctx), context.Canceled) { // the master cancels once it has enough signatures
				err = fmt.Errorf("%w: %w", err, context.Canceled)
			}
			return state.ChainEntry{}, err
		}
	}
}

// checkTimeAndMaster checks that the map m is not dated in the future, and that m lists the current
// raft leader as the master.
//
// The second check is skipped for a map that an earlier leader committed but could not publish. Such a
// map must be signed, because maps are published in order. The map is too old to be trusted, so the
// signature is harmless even if the map's master is gone or evicted.
func (s *Signer) checkTimeAndMaster(m *candmap.Map, e state.ChainEntry, leader cluster.NodeID) error {
	now := s.cfg.Now()
	if m.Issued.After(now.Add(clocks.FindAllowance(s.cfg.Raft.State().FeatureLevel, m.Lease()))) {
		return cluster.Errorf(cluster.CodeBadFormat, "map %s is issued %s in this voter's future: compare the clocks",
			m.At(), m.Issued.Sub(now).Round(time.Millisecond))
	}

	if e.Term != s.cfg.Raft.Term() {
		return nil
	}
	if m.Master != leader {
		return cluster.Errorf(cluster.CodeNotMaster, "map %s names another master than the leader of its term", m.At())
	}

	// There is no limit on the map's age, because the voters may have been unreachable for a long time.
	// An old issue time does not extend the period in which nodes trust the map. The map must be
	// signed, because it is committed and no later version can be published before it.
	return nil
}

// recordSigning records on disk that the map e is about to be signed, if e is newer than the last
// record. It returns an error if this voter has signed a different map with the same version, or if the
// newest map that it has signed conflicts with its raft log.
func (s *Signer) recordSigning(e state.ChainEntry) error {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()

	newest, ok := s.cfg.Raft.State().Entry(s.last.Version)
	switch c := e.Version.Compare(s.last.Version); {
	case ok && newest.Hash != s.last.Hash, !ok && c < 0, c == 0 && e.Hash != s.last.Hash:
		// The raft log conflicts with the last map that this voter signed. The state drops old maps, so
		// the absence of that map counts as a conflict only if e is even older.
		return cluster.Errorf(cluster.CodeMapFork, "this voter has signed another map %s than its log yields", s.last.Version)
	case c <= 0:
		return nil
	}

	next := lastSigned{e.Version, e.Hash}
	if err := writeLastSigned(s.cfg.Store, next); err != nil {
		return err
	}

	s.last = next
	s.newest.Store(&next.Version)
	return nil
}

func (s *Signer) signBeacon(keys []ed25519.PrivateKey, req rpc.SignRequest) ([]candmap.Signature, error) {
	b, err := candmap.DecodeBeacon(req.Payload)
	if err != nil {
		return nil, err
	}

	st := s.cfg.Raft.State()
	e, ok := st.Entry(b.At())
	switch {
	case b.Cluster != st.Cluster.UUID || !ok || !bytes.Equal(e.Hash[:], b.Map[:]):
		return nil, cluster.Errorf(cluster.CodeNotFound, "this voter's log does not hold the map of the beacon")
	case s.Newest().Newer(b.At()):
		return nil, cluster.Errorf(cluster.CodeMapOlder, "this voter has signed a newer map than %s", b.At())
	}

	m, err := candmap.DecodeMap(e.Payload)
	if err != nil {
		return nil, err
	}
	age := s.cfg.Now().Sub(b.Time)
	if age < -clocks.FindAllowance(st.FeatureLevel, m.Lease()) || age > clocks.FindMaxAge(st.FeatureLevel, m.Lease()) {
		return nil, cluster.Errorf(cluster.CodeBadFormat, "the beacon's time is %s from this voter's clock: compare the clocks", age.Round(time.Millisecond))
	}

	if s.isEvicted(m.Master) {
		return nil, ErrClockOnly
	}
	return signWith(s.orderKeys(keys, m)[:1], candmap.BeaconType, req.Payload)
}
