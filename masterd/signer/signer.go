// Package signer signs maps and beacons on behalf of this voter.
//
// A signer signs only what this node's own log yields, and only for the leader of
// the current raft term. It never signs two different maps with the same version,
// also after a crash: it writes down what it signs before the signature leaves.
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
	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/masterd/consensus"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// signWait is how long a request waits until this node's log has the version to
// sign.
const signWait = 3 * time.Second

// Raft is what the signer needs of raft.
type Raft interface {
	State() *state.State
	Watch() <-chan struct{}
	Term() uint64
	Leader() raft.ServerID
}

// ErrClockOnly is the answer to a beacon if root on this voter has evicted the
// master that the map names. The voter's clock agrees with the beacon's time, but
// the voter does not sign.
var ErrClockOnly = errors.New("the clocks agree, and the voters sign no beacon for the map in force")

// Config is what a signer needs.
type Config struct {
	Raft  Raft
	Self  cluster.NodeID
	Keys  func() []ed25519.PrivateKey // the one that the map lists comes first
	Store raft.StableStore            // remembers what was signed
	Now   func() time.Time
	// Evicted reports whether root on this node has evicted another; nil: nobody
	// is evicted.
	Evicted func(cluster.NodeID) bool
}

// Signer signs for one voter. Its methods may be called concurrently.
//
// Nodes accept whatever a majority of the voters has signed, so a signer does not trust the
// master's request. It takes the map from its own log, and checks the time against its own clock.
// Any two majorities share a voter, so there is only one map of each version as long as no signer
// signs two.
type Signer struct {
	cfg Config

	writing chan struct{} // held while last is read or stored
	last    lastSigned

	newest atomic.Pointer[cluster.Version] // of last; readers must not wait for the disk
}

// New makes a signer that knows what was signed before, according to the store.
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

// Sign answers a request of the named peer. While the signing key is being
// replaced it returns two signatures of a map. The first one is made with the key
// that the map lists.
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

// isEvicted reports whether local root has evicted a node.
func (s *Signer) isEvicted(id cluster.NodeID) bool { return s.cfg.Evicted != nil && s.cfg.Evicted(id) }

// checkLeader refuses every caller except the leader of the current term. It also refuses a leader
// that local root has evicted.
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
		// After a restart the log first has to reach what was signed before.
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
		// A beacon with a future time could be replayed then, and would make an outdated map fresh.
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

// orderKeys returns the keys with the one first that the map lists for this node.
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

// awaitEntry waits until this node's own log yields the version.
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
			if errors.Is(context.Cause(ctx), context.Canceled) { // the master has enough signatures
				err = fmt.Errorf("%w: %w", err, context.Canceled)
			}
			return state.ChainEntry{}, err
		}
	}
}

// checkTimeAndMaster checks the time and the master of a map. For a map that an earlier leader
// committed but could not publish, it checks only that the time is not in the future.
// Such a map must be signed, because no later one can be published before it. It does no
// harm, even if its master is gone or evicted, because it is too old to be trusted.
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
	// The map may be old, because the voters may have been unreachable for long. An old
	// time does not extend the trust in the map. It must be signed, because it is committed
	// and no later version can be published before it.
	return nil
}

// recordSigning writes down what is about to be signed. It refuses a map if this voter
// has signed a different one with the same version, or if the newest map that it
// signed is not in the same log.
func (s *Signer) recordSigning(e state.ChainEntry) error {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	newest, ok := s.cfg.Raft.State().Entry(s.last.Version)
	switch c := e.Version.Compare(s.last.Version); {
	case ok && newest.Hash != s.last.Hash, !ok && c < 0, c == 0 && e.Hash != s.last.Hash: // absent before a newer one: forgotten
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
