package candmap

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
)

// Deliver accepts maps, oldest first, and the documents of their roster. Before it returns, it enforces
// the maps that are valid and newer than the current one, even if later maps of the same call are
// rejected. The acknowledgement always describes what this node holds, even if there is an error.
// Delivering the current map again is not an error.
//
// Once a map is accepted, cancelling ctx only stops Deliver from waiting for a busy disk. So the map's
// revocations are completed even if the sender disconnects.
func (k *Keeper) Deliver(ctx context.Context, maps []Envelope, docs [][]byte) (Ack, error) {
	return k.deliver(ctx, &delivery{maps, docs, k.Doubt})
}

// delivery holds the arguments of Deliver. The field doubt reports which maps the node must refuse because
// it was out of contact. That field is a function, because the answer may change while Deliver waits for
// Keeper.installLock.
type delivery struct {
	maps  []Envelope
	docs  [][]byte
	doubt func() Doubt
}

// deliver implements Deliver in three stages:
//  1. Without a lock, verify the maps, so that a flood of invalid maps cannot delay a valid one.
//  2. Under k.installLock, put the newest valid map in force (Effects.Revoke).
//  3. Under the lock k.disk, apply that map (Effects.Apply) and store it.
//
// The locks are separate so that storing one map does not keep the next from coming into force.
func (k *Keeper) deliver(ctx context.Context, d *delivery) (Ack, error) {
	seen := k.View()
	if seen.Map == nil {
		return Ack{}, k.newNoMapError()
	}

	taken, err := k.follow(seen.Map, d)
	isUnauthentic := len(taken) == 0 && cluster.CodeOf(err) == cluster.CodeBadSignature
	if isUnauthentic {
		return k.Ack(), err
	}

	if err := k.acquireLock(ctx, k.installLock); err != nil {
		return k.Ack(), fmt.Errorf("deliver map: %w", err)
	}
	held, err := k.enforceNewer(ctx, seen, taken, err, d)
	return k.enforceAndAcknowledge(ctx), k.classifyRefusal(held, d.maps, err)
}

// enforceAndAcknowledge applies and stores the current map and roster, and returns the acknowledgement.
// If a newer map comes into force in the meantime, that map is applied and stored, too. An
// acknowledgement always describes the newest map. If it reported unfinished work, the sender would
// wrongly conclude that this node does not apply maps.
func (k *Keeper) enforceAndAcknowledge(ctx context.Context) Ack {
	for {
		k.enforceAndStore(ctx, false)
		a := k.Ack()
		if !a.Faults.HasCode(fault.Unfinished) || ctx.Err() != nil {
			return a
		}
		// Take and release the delivery lock to wait until Effects.Revoke has returned for the newer
		// map.
		if k.acquireLock(ctx, k.installLock) == nil {
			k.releaseLock(k.installLock)
		}
	}
}

// enforceNewer puts the newest valid map of d in force, and returns the map that was in force before. The
// caller must hold k.installLock, which enforceNewer releases.
//
// The caller has already verified d. The argument seen is the view used for that verification, and the
// arguments taken and err are the accepted maps and the error. If the current map has changed since
// then, d is verified again.
func (k *Keeper) enforceNewer(
	ctx context.Context, seen *View, taken []*Verified, err error, d *delivery,
) (*Verified, error) {
	defer k.releaseLock(k.installLock)

	old := k.View()
	if old.Map != seen.Map {
		taken, err = k.follow(old.Map, d)
	}

	next := &View{Map: old.Map, Roster: old.Roster}
	if len(taken) > 0 {
		next.Map = taken[len(taken)-1]
	}
	k.completeRoster(next, d.docs)
	k.enforce(ctx, old, next, taken)

	if cluster.IsNewerData(err) {
		k.recordNewerFormatMaps(next.Map, d.maps)
	}
	return old.Map, err
}

// DeliverDocs accepts documents of the roster without a map, and returns the hashes of
// those that are still missing.
func (k *Keeper) DeliverDocs(ctx context.Context, docs [][]byte) ([]cluster.Digest, error) {
	ack, err := k.Deliver(ctx, nil, docs)
	return ack.Missing, err
}

// follow verifies the maps of d in order, starting from the given map, and returns those that the node
// may accept.
//
// A node whose TrustPeriod has expired refuses changes of the signing authority. But the period
// restarts from the issue time of each accepted map. So after a recent map with the same signing
// authority, the following maps of d may change that authority.
func (k *Keeper) follow(held *Verified, d *delivery) ([]*Verified, error) {
	lease := k.Lease()
	now := k.cfg.Clocks()
	taken, err := followChain(held, k.chain.dropKnownMaps(d.maps, held.At()), func(v *Verified) bool {
		if v != held {
			lease = lease.Heard(v.Issued, now)
		}
		return lease.TrustExpired(now)
	})
	if sure, derr := cutAtDoubt(held, taken, d.doubt()); derr != nil {
		return sure, derr
	}
	return taken, err
}

// classifyRefusal converts err, the error from verifying maps, into the error that Deliver returns. The
// result is nil if the delivered map is already in force. It also checks whether an outdated map
// conflicts with the one stored for its version (a fork), and saves the evidence of any fork.
func (k *Keeper) classifyRefusal(held *Verified, maps []Envelope, err error) error {
	if errors.Is(err, ErrKnown) {
		k.news.Lock()
		k.renewLeaseFrom(held.Issued)
		k.news.Unlock()
		return nil
	}

	if cluster.CodeOf(err) == cluster.CodeMapOlder {
		if fork := k.findPastFork(held, maps); fork != nil {
			err = fork
		}
	}

	if fork, ok := errors.AsType[*ForkError](err); ok {
		k.keepEvidence(fork)
	}
	return err
}

// findPastFork looks for a fork among those given maps that are older than the current map, the
// argument held. It returns a ForkError if such a map is signed by the voters but differs from the
// stored map of the same version. Otherwise it returns nil.
func (k *Keeper) findPastFork(held *Verified, maps []Envelope) error {
	for _, env := range maps {
		if _, err := Follow(held, env); cluster.CodeOf(err) != cluster.CodeMapOlder {
			continue
		}

		m, err := DecodeMap(env.Payload)
		if err != nil {
			continue
		}

		if l, ok := k.chain.find(m.At()); ok && l.Hash != env.Hash() {
			if known, ok := k.chain.read(l); ok {
				return newFork(known, env, m.At())
			}
		}
	}

	return nil
}

// keepEvidence logs a fork, stores its two conflicting documents and calls OnFork. It does so once per
// fork, however often the documents are delivered.
func (k *Keeper) keepEvidence(f *ForkError) {
	pair := [2]cluster.Digest{f.Held.Hash(), f.Other.Hash()}
	if !k.reported.addIfNew(pair) {
		return
	}

	k.cfg.Log.Error("two signed documents for one map version", zap.Error(f),
		zap.Stringer("held", pair[0]), zap.Stringer("other", pair[1]))

	kept, err := k.cfg.Store.SaveEvidence(f.Held, f.Other)
	if err != nil {
		k.cfg.Log.Error("cannot keep evidence", zap.Error(err))
	}
	if kept || err != nil {
		k.forks.Add(1)
	}

	if k.cfg.OnFork != nil {
		k.cfg.OnFork(f)
	}
}

// pairs is a set of up to MaxForks pairs of document hashes. It keeps a fork from being reported twice.
type pairs struct {
	mu   sync.Mutex
	seen map[[2]cluster.Digest]struct{}
}

// addIfNew records a pair, and reports whether it is new. Once the set is full, no pair counts as new.
func (p *pairs) addIfNew(pair [2]cluster.Digest) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.seen[pair]; known || len(p.seen) >= MaxForks {
		return false
	}
	if p.seen == nil {
		p.seen = map[[2]cluster.Digest]struct{}{}
	}
	p.seen[pair] = struct{}{}
	return true
}
