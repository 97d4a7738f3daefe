package candmap

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/finding/fault"
	"rolekey/internal/newer"
)

// Deliver accepts maps, oldest first, and documents of their roster. It enforces every
// map that is valid and newer before it returns, even if later maps of the same call
// fail. The acknowledgement always describes what this node holds, also when there is an
// error. Delivering a known map is not an error.
//
// Once a map is accepted, ctx limits only the wait for a busy disk. So a sender that
// hangs up does not leave a revocation half done.
func (k *Keeper) Deliver(ctx context.Context, maps []Envelope, docs [][]byte) (Ack, error) {
	return k.deliver(ctx, &delivery{maps, docs, k.Doubt})
}

// delivery holds the arguments of Deliver. doubt is a function because its result may change while the
// delivery waits for k.turn.
type delivery struct {
	maps  []Envelope
	docs  [][]byte
	doubt func() Doubt
}

// deliver works in three stages. It verifies the maps without a lock, so that a flood of invalid maps
// delays no valid one. Under k.turn it puts the newest valid map in force (Effects.Revoke). Under k.disk
// it applies that map (Effects.Apply) and stores it. The locks are separate so that storing one map does
// not keep the next from coming into force.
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
	if err := k.acquireLock(ctx, k.turn); err != nil {
		return k.Ack(), fmt.Errorf("deliver map: %w", err)
	}
	held, err := k.enforceNewer(ctx, seen, taken, err, d)
	return k.settleAndAcknowledge(ctx), k.classifyRefusal(held, d.maps, err)
}

// settleAndAcknowledge applies and stores the view in force, and returns the acknowledgement. If a newer map came into
// force in the meantime, it does the same for that one. Otherwise the acknowledgement would describe an
// unfinished newer map, and the sender of the older one would believe that this node does not apply maps.
func (k *Keeper) settleAndAcknowledge(ctx context.Context) Ack {
	for {
		k.settle(ctx, false)
		a := k.Ack()
		if !a.Faults.HasCode(fault.Unfinished) || ctx.Err() != nil {
			return a
		}
		if k.acquireLock(ctx, k.turn) == nil { // waits for the newer map's Effects.Revoke
			k.giveBack(k.turn)
		}
	}
}

// enforceNewer puts the newest valid map of d in force, and returns the map that was in force until then.
// taken and err are the result of verifying d against seen; if another delivery has replaced that map, d
// is verified again. The caller holds k.turn, which enforceNewer releases.
func (k *Keeper) enforceNewer(
	ctx context.Context, seen *View, taken []*Verified, err error, d *delivery,
) (*Verified, error) {
	defer k.giveBack(k.turn)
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
	if newer.Is(err) {
		k.noteNewerMaps(next.Map, d.maps)
	}
	return old.Map, err
}

// DeliverDocs accepts documents of the roster without a map, and returns the hashes of
// those that are still missing.
func (k *Keeper) DeliverDocs(ctx context.Context, docs [][]byte) ([]cluster.Digest, error) {
	ack, err := k.Deliver(ctx, nil, docs)
	return ack.Missing, err
}

// follow verifies the maps one after another. Each accepted map renews the lease from its
// own time, so expired trust returns as soon as the current authority signs something
// new.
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

// classifyRefusal turns the error of the verification into that of Deliver, which is nil if the map was known
// already. It also detects forks of earlier versions, and keeps the evidence of every fork.
func (k *Keeper) classifyRefusal(held *Verified, maps []Envelope, err error) error {
	if errors.Is(err, ErrKnown) {
		k.news.Lock()
		k.noteVerifiedTime(held.Issued)
		k.news.Unlock()
		return nil
	}
	if cluster.CodeOf(err) == cluster.CodeMapOlder {
		if fork := k.findPastFork(held, maps); fork != nil {
			err = fork
		}
	}
	var fork *ForkError
	if errors.As(err, &fork) {
		k.keepEvidence(fork)
	}
	return err
}

// findPastFork looks for a fork among old maps: a map that the voters signed for a version
// for which the chain has another map.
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

// keepEvidence stores and reports each fork once, however often it is delivered.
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

// pairs remembers up to MaxForks pairs of documents.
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
