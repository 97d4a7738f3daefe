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
	"rolekey/internal/report/fault"
	"rolekey/internal/task"
)

// Keeper holds the current map and roster of one node. Every access check reads them, so reading is
// atomic and never waits.
//
// The version in force never decreases, because an older map would give revoked keys their access back.
// Deliveries are handled one at a time, in this order: verify the map, make it current, close revoked
// connections, update derived files, store the map, acknowledge it. So a full or hanging disk cannot
// delay a revocation, and the sender can take the acknowledgement as evidence of enforcement.
type Keeper struct {
	cfg   KeeperConfig
	view  atomic.Pointer[View]
	lease atomic.Pointer[Lease]
	wake  chan struct{} // notifies watchLease that the lease has changed
	chain chain
	forks atomic.Int64

	reported pairs // forks that this process has already reported

	damage error // why the saved map could not be loaded; set once

	// unreadable records a map or roster in a format that is too new for this release. See
	// NeedsUpgrade.
	unreadable atomic.Pointer[unreadable]

	// installLock lets only one call at a time install maps. It is a channel, not a mutex, so that a
	// caller can stop waiting, and so that tests in virtual time treat a waiting goroutine as idle.
	installLock chan struct{}

	// staged holds the documents received so far for a roster that is still incomplete, by hash. It is
	// guarded by installLock.
	staged map[cluster.Digest][]byte

	// revoked is the newest view for which Effects.Revoke has returned. Initially it is the view loaded
	// from the store. Only this view is passed to Effects.Apply, because Apply must run after Revoke.
	// Writers hold installLock.
	revoked atomic.Pointer[View]

	// disk is the lock held while files are updated to match the view. Maps are put in force under a
	// separate lock, Keeper.installLock, so that a hanging disk does not delay the next revocation.
	disk      chan struct{}
	done      done
	announced *View // the last view passed to OnChange; guarded by the disk lock

	running atomic.Bool   // true while Run is active and can take over non-urgent writes
	later   chan struct{} // notifies Run that non-urgent writes are waiting

	// The field newest holds the newest verified beacon, and the mutex news guards that field. The same
	// mutex must be held to replace the current map or the lease. So the map cannot change while a
	// beacon is being recorded. The mutex is never held during I/O.
	news   sync.Mutex
	newest *receivedBeacon

	contact contact

	// skippedFrom is a ring buffer of the maps that this node held just before it skipped versions.
	// checkSkips uses them to detect forks.
	skippedFrom [maxSkips]atomic.Pointer[Verified]
	skips       int
}

// receivedBeacon is a received and verified beacon, together with its signed envelope.
type receivedBeacon struct {
	*Beacon
	env Envelope
}

// NewKeeper returns a Keeper with the data loaded from cfg.Store. If the saved map is damaged, the node
// starts without a map, never with an older one. Damage then returns the reason, and deliveries are
// refused until the local administrator provides a map with Trust. A saved map in the format of a newer
// release is never replaced; see NeedsUpgrade.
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

	k := &Keeper{cfg: cfg, wake: make(chan struct{}, 1), installLock: make(chan struct{}, 1), disk: make(chan struct{}, 1), later: make(chan struct{}, 1)}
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
	k.restoreLease(saved, time.Time{})
	if saved.Current == nil {
		return nil
	}

	m, err := k.reverify(saved.Current)
	if err != nil && isFromNewerRelease(saved.Current) {
		k.recordNewerFormat(nil, cluster.NewerDataErrorf("the map on disk"))
		return nil
	}
	if err != nil {
		k.damage = fmt.Errorf("the map on disk is damaged: %w", err)
		k.cfg.Log.Error("map on disk is damaged", zap.Error(err))
		return nil
	}

	k.restoreLease(saved, m.Issued)
	m.by = k.chain.basisOf(m.At())
	view := &View{Map: m, Roster: k.loadRoster(m, m.Roster)}
	if view.Roster == nil && saved.Roster != m.Roster && !saved.Roster.IsZero() {
		view.Roster = k.loadRoster(m, saved.Roster)
	}
	// Record which roster documents are missing, so that Ack can list them.
	k.completeRoster(view, nil)
	k.view.Store(view)

	// Leave done.applied nil, so that the files derived from the map are rebuilt at every start.
	k.done.current = m
	k.done.roster = view.Roster
	k.announced = view
	return nil
}

// reverify parses the saved map b and checks it for damage. The map was fully verified before it was
// saved, so only the signatures of the map's own voters are checked. Damage would make these signatures
// invalid.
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

	if !k.recordNewerFormat(held, err) {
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

// Forks returns the number of recorded forks. A fork is a pair of conflicting signed documents for one
// map version, and is kept as evidence of an attack.
func (k *Keeper) Forks() int { return int(k.forks.Load()) }

// Lease returns the current lease.
func (k *Keeper) Lease() Lease { return *k.lease.Load() }

// Left returns how long the map's lease will last without a new beacon. It returns 0 if there is no
// map.
func (k *Keeper) Left() time.Duration {
	v := k.View()
	if v.Map == nil {
		return 0
	}
	return k.lease.Load().Left(v.Map.Lease(), k.cfg.Clocks())
}

// Fresh reports whether the node has a map whose lease has not expired. It does not depend on Run being
// active, and does not allocate.
func (k *Keeper) Fresh() bool { return k.Left() > 0 }

// acquireLock acquires the given channel lock, k.installLock or k.disk. It returns an error if ctx is done
// while it waits. A free lock is acquired even if ctx is already done.
func (k *Keeper) acquireLock(ctx context.Context, lock chan struct{}) error {
	select {
	case lock <- struct{}{}:
		return nil
	default:
	}
	select {
	case lock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (k *Keeper) releaseLock(lock chan struct{}) { <-lock }

// renewLeaseFrom renews the lease from t, the timestamp of a verified map or beacon. The caller must
// hold the lock k.news.
func (k *Keeper) renewLeaseFrom(t time.Time) { k.setLease(k.lease.Load().Heard(t, k.cfg.Clocks())) }

// LowerOrigin corrects the node's estimate of the voters' time when that estimate has run ahead. It
// moves Lease.Origin, the estimated time of boot, back towards the given time.
//
// The caller must compute that time from live answers of a majority of the given map's voters. A beacon
// is unsuitable, because it may have been delayed. LowerOrigin has an effect only if the given map is
// the current one.
func (k *Keeper) LowerOrigin(held *Verified, origin time.Time) {
	k.news.Lock()
	defer k.news.Unlock()
	if k.View().Map == held {
		k.setLease(k.lease.Load().lowerOrigin(origin))
	}
}

// setLease makes l the current lease and wakes watchLease. The caller must hold the lock k.news.
func (k *Keeper) setLease(l Lease) {
	if m, now := k.View().Map, k.cfg.Clocks(); m != nil && l.Fresh(m.Lease(), now) {
		l = l.withConfirmation(now)
	}
	k.lease.Store(&l)
	task.Poke(k.wake)
}

// newNoMapError returns the error that explains why this node holds no map.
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
