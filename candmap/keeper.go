package candmap

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/finding/fault"
	"rolekey/internal/newer"
)

// Keeper holds the current map and roster of one node. Every access check reads them, so reading is
// atomic and never waits.
//
// The version in force never decreases, because an older map would give revoked keys their access
// back. Deliveries are handled one at a time, in this order: verify, swap, revoke, apply, persist,
// acknowledge. So a full or hanging disk cannot delay a revocation, and the sender can take the
// acknowledgement as evidence.
type Keeper struct {
	cfg   KeeperConfig
	view  atomic.Pointer[View]
	lease atomic.Pointer[Lease]
	wake  chan struct{} // the lease changed
	chain chain
	forks atomic.Int64

	reported pairs // forks that this process reported

	damage error // why the saved map could not be loaded; set once

	unreadable atomic.Pointer[unreadable] // see NeedsUpgrade

	// turn is a lock for deliveries. It is a channel, not a mutex, so that a caller can
	// stop waiting, and so that the wait counts as idle in virtual time.
	turn chan struct{}
	// staged holds documents of a roster that is not complete. It is guarded by turn.
	staged map[cluster.Digest][]byte
	// revoked is the newest view for which Effects.Revoke has returned, or the one that was loaded.
	// Only this view is applied, because Apply completes what Revoke has begun. It is written under turn.
	revoked atomic.Pointer[View]

	// disk is a lock for the work that makes files match the view. It is separate from
	// turn, so that a hanging disk does not delay the next revocation.
	disk      chan struct{}
	done      done
	announced *View // the last view passed to OnChange; guarded by disk

	running atomic.Bool   // Run is active, and saves what settle postponed
	later   chan struct{} // wakes Run

	// news guards the newest beacon, and keeps a swap of the view and a new beacon apart.
	// It is never held during I/O.
	news   sync.Mutex
	newest *heard

	contact contact

	skippedFrom [maxSkips]atomic.Pointer[Verified] // see noteSkip
	skips       int
}

// heard is a verified beacon.
type heard struct {
	*Beacon
	env Envelope
}

// NewKeeper loads the stored data. If the saved map is damaged, the node starts without a
// map, never with an older one. Damage then returns the reason, and deliveries are
// refused until local root provides a map with Trust. Nothing replaces a saved map of a newer
// release; see NeedsUpgrade.
func NewKeeper(cfg KeeperConfig) (*Keeper, error) {
	if cfg.Store == nil || cfg.Clocks == nil {
		return nil, errors.New("make keeper: a store and clocks are required")
	}

	if cfg.Effects == nil {
		cfg.Effects = noEffects{}
	}
	if cfg.Assemble == nil {
		cfg.Assemble = NextRoster
	}
	if cfg.Provides == nil {
		cfg.Provides = func(*View) bool { return true }
	}
	if cfg.Log == nil {
		cfg.Log = zap.NewNop()
	}

	k := &Keeper{cfg: cfg, wake: make(chan struct{}, 1), turn: make(chan struct{}, 1), disk: make(chan struct{}, 1), later: make(chan struct{}, 1)}
	k.chain.store = cfg.Store
	k.done.problems = map[fault.Code]string{}
	k.view.Store(&View{})
	k.lease.Store(&Lease{})

	if err := k.load(); err != nil {
		return nil, fmt.Errorf("make keeper: %w", err)
	}
	k.revoked.Store(k.View())
	return k, nil
}

func (k *Keeper) load() error {
	saved, err := k.cfg.Store.Load()
	if err != nil {
		return fmt.Errorf("load map: %w", err)
	}

	k.chain.load(saved.Links)
	k.forks.Store(int64(saved.Forks))
	k.restoreLease(saved.Last, time.Time{})
	if saved.Current == nil {
		return nil
	}

	m, err := k.reverify(saved.Current)
	if err != nil && isFromNewerRelease(saved.Current) {
		k.noteNewer(nil, newer.Errorf("the map on disk"))
		return nil
	}
	if err != nil {
		k.damage = fmt.Errorf("the map on disk is damaged: %w", err)
		k.cfg.Log.Error("map on disk is damaged", zap.Error(err))
		return nil
	}

	k.restoreLease(saved.Last, m.Issued)
	m.by = k.chain.basisOf(m.At())
	view := &View{Map: m, Roster: k.loadRoster(m, m.Roster)}
	if view.Roster == nil && saved.Roster != m.Roster && !saved.Roster.IsZero() {
		view.Roster = k.loadRoster(m, saved.Roster)
	}
	k.completeRoster(view, nil) // records the missing documents
	k.view.Store(view)

	// done.applied stays nil: derived files are rebuilt at every start.
	k.done.current = m
	k.done.roster = view.Roster
	k.announced = view
	return nil
}

// reverify reads the saved map. Because it was verified before it was saved, only damage
// must be found, and that breaks the signatures of the map's own voters.
func (k *Keeper) reverify(b []byte) (*Verified, error) {
	env, err := ParseEnvelope(b)
	if err != nil {
		return nil, err
	}
	m, err := Genesis(env, env.Hash())
	if err != nil {
		return nil, err
	}
	return m, k.checkCluster(m)
}

func (k *Keeper) checkCluster(m *Verified) error {
	if !k.cfg.Cluster.IsZero() && m.Cluster != k.cfg.Cluster {
		return cluster.Errorf(cluster.CodeBadSignature, "the map belongs to cluster %s, but this node belongs to %s", m.Cluster, k.cfg.Cluster)
	}
	return nil
}

func (k *Keeper) loadRoster(held *Verified, index cluster.Digest) *Roster {
	r, err := AssembleRoster(index, func(d cluster.Digest) []byte {
		b, err := k.cfg.Store.Doc(d)
		if err != nil {
			k.cfg.Log.Warn("cannot read roster document", zap.Stringer("hash", d), zap.Error(err))
			return nil
		}
		return b
	})
	if err == nil {
		return r
	}
	if !k.noteNewer(held, err) {
		k.cfg.Log.Warn("roster on disk is not complete", zap.Error(err))
	}
	return nil
}

// View returns the map and roster in force. It never blocks, does not allocate, and never
// returns nil.
func (k *Keeper) View() *View { return k.view.Load() }

// Damage returns why the saved map could not be loaded, or nil.
func (k *Keeper) Damage() error {
	if k.View().Map != nil {
		return nil
	}
	return k.damage
}

// Forks returns how many forks are kept as evidence of an attack.
func (k *Keeper) Forks() int { return int(k.forks.Load()) }

// Lease returns the current lease.
func (k *Keeper) Lease() Lease { return *k.lease.Load() }

// Left returns how long the map stays fresh without a new beacon.
func (k *Keeper) Left() time.Duration {
	v := k.View()
	if v.Map == nil {
		return 0
	}
	return k.lease.Load().Left(v.Map.Lease(), k.cfg.Clocks())
}

// Fresh reports whether the map is fresh at this moment. It works without Run and does
// not allocate.
func (k *Keeper) Fresh() bool { return k.Left() > 0 }

// acquireLock locks turn, which is k.turn or k.disk. A free lock is taken even if ctx has ended.
func (k *Keeper) acquireLock(ctx context.Context, turn chan struct{}) error {
	select {
	case turn <- struct{}{}:
		return nil
	default:
	}
	select {
	case turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (k *Keeper) giveBack(turn chan struct{}) { <-turn }

// noteVerifiedTime renews the lease from a verified time. The caller holds news.
func (k *Keeper) noteVerifiedTime(t time.Time) { k.setLease(k.lease.Load().Heard(t, k.cfg.Clocks())) }

// LowerOrigin lowers the learned time, so that Lease.Origin is no later than origin. The caller
// must have that time from live answers of a majority of the voters of held, because a beacon
// may have been delayed. It does nothing if another map is in force.
func (k *Keeper) LowerOrigin(held *Verified, origin time.Time) {
	k.news.Lock()
	defer k.news.Unlock()
	if k.View().Map == held {
		k.setLease(k.lease.Load().lowerOrigin(origin))
	}
}

// setLease puts a lease in force. The caller holds news.
func (k *Keeper) setLease(l Lease) {
	if m, now := k.View().Map, k.cfg.Clocks(); m != nil && l.Fresh(m.Lease(), now) {
		l = l.noteConfirmed(now)
	}
	k.lease.Store(&l)
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// newNoMapError returns the error of a node that holds no map.
func (k *Keeper) newNoMapError() error {
	if err := k.NeedsUpgrade(); err != nil {
		return err
	}
	e := cluster.Errorf(cluster.CodeNoMap, "this node holds no candidate map")
	if k.damage != nil {
		return cluster.Errorf(cluster.CodeNoMap, "%v", k.damage).
			WithHint("compare the hash shown by gnt-cluster map on the master, then run: noded trust HASH")
	}
	return e
}
