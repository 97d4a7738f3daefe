package candmap

import (
	"context"
	"sync/atomic"
	"time"

	"rolekey/cluster"
)

// Doubt says what a node may not believe because it was away: somebody may have lost the
// right to sign meanwhile.
type Doubt uint8

// The doubts. A node with DoubtAll heard nothing for longer than a lease. Until the nodes
// of its roster confirm a branch, it accepts no map of its epoch, and no beacon makes it
// fresh. With DoubtChanges too few of them answered: it goes on, but accepts no change of
// the authority.
const (
	Sure Doubt = iota
	DoubtChanges
	DoubtAll
)

// contact remembers what the nodes of the roster confirmed. The time without news is known
// from the lease.
type contact struct {
	until atomic.Int64 // by the boot clock: until then news count although the lease has ended
	few   atomic.Bool  // too few nodes answered
}

// Doubt returns what this node may not believe at this moment.
func (k *Keeper) Doubt() Doubt {
	v := k.View()
	if !k.cfg.Polls || v.Map == nil {
		return Sure
	}
	now := k.cfg.Clocks()
	switch {
	case k.lease.Load().Away(v.Map.Lease(), now) && int64(now.Boot) > k.contact.until.Load():
		return DoubtAll
	case k.contact.few.Load():
		return DoubtChanges
	}
	return Sure
}

// Vouch ends every doubt for one lease: local root or an admission answers for the map in
// force, or for what follows.
func (k *Keeper) Vouch() { k.believe(Sure) }

// Resolve ends the doubt as the verdict says, which was found for the view seen. It puts
// the maps of the verdict in force.
func (k *Keeper) Resolve(ctx context.Context, seen *View, v Verdict) (Ack, error) {
	left := v.Doubt()
	if left == DoubtAll {
		return k.Ack(), cluster.Errorf(cluster.CodeMapUnconfirmed,
			"this node was away, and the others do not agree which map is valid: of %d that hold a newer one, at most %d hold the same", v.Newer+v.Strange, v.Largest).
			WithHint(howToConfirm)
	}
	if len(v.Maps) > 0 {
		if ack, err := k.deliver(ctx, &delivery{maps: v.Maps, doubt: func() Doubt { return left }}); err != nil {
			return ack, err
		}
	} else if k.View().Map != seen.Map {
		return k.Ack(), nil
	}
	k.believe(left)
	return k.Ack(), nil
}

const howToConfirm = "the node asks again automatically; if that does not help, compare the hash that gnt-cluster map shows on the master, and run: noded trust HASH"

// believe lets news count for one lease, and applies the beacon that waited for it.
func (k *Keeper) believe(left Doubt) {
	k.news.Lock()
	defer k.news.Unlock()
	v := k.View()
	if v.Map == nil {
		return
	}
	k.contact.few.Store(left == DoubtChanges)
	k.contact.until.Store(int64(k.cfg.Clocks().Boot + v.Map.Lease()))
	if k.newest != nil && k.newest.Map == v.Map.Hash {
		k.hear(k.newest.Time)
	}
}

// doubted returns the maps before the first one that the node may not accept yet. Recovery
// keys sign a higher epoch, so that one is always accepted.
func doubted(held *Verified, taken []*Verified, doubt Doubt) ([]*Verified, error) {
	if doubt == Sure {
		return taken, nil
	}
	for i, v := range taken {
		if v.Epoch == held.Epoch && (doubt == DoubtAll || v.ChangesAuthority(held)) {
			return taken[:i], cluster.Errorf(cluster.CodeMapUnconfirmed,
				"verify map %s: this node was away for longer than a lease, and too few other nodes have confirmed the map", v.At()).
				WithHint(howToConfirm)
		}
		held = v
	}
	return taken, nil
}

// Away reports whether no news were heard for longer than d. A clock that is far behind
// the newest time heard cannot tell, which counts as yes.
func (l Lease) Away(d time.Duration, c Clocks) bool {
	silence := l.now(c).Sub(l.last)
	return silence > d || silence < -d
}
