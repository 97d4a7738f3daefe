package candmap

import (
	"context"
	"sync/atomic"
	"time"

	"rolekey/cluster"
)

// Doubt says which documents a node must not accept yet, because it has been without contact.
// Voters may have lost their role meanwhile, and their signatures would still verify against its
// old map.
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

// contact records the last result of asking other nodes which map they hold. The lease records how
// long this node has received nothing.
type contact struct {
	until atomic.Int64 // by the boot clock: until then news count although the lease has ended
	few   atomic.Bool  // too few nodes answered
}

// Doubt returns which documents this node must not accept at this moment.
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

// Vouch ends every doubt for one lease. It is for a map that local root or a join token has
// authenticated.
func (k *Keeper) Vouch() { k.acceptNews(Sure) }

// Resolve puts the maps of a verdict in force, and reduces the doubt accordingly. seen is the view
// for which Weigh has returned the verdict.
func (k *Keeper) Resolve(ctx context.Context, seen *View, v Verdict) (Ack, error) {
	left := v.Doubt()
	if left == DoubtAll {
		return k.Ack(), cluster.Errorf(cluster.CodeMapUnconfirmed,
			"this node was away, and the others do not agree which map is valid: "+
				"of %d that hold a newer one, at most %d hold the same", v.Newer+v.Strange, v.Largest).
			WithHint(howToConfirm)
	}
	if len(v.Maps) > 0 {
		if ack, err := k.deliver(ctx, &delivery{maps: v.Maps, doubt: func() Doubt { return left }}); err != nil {
			return ack, err
		}
	} else if k.View().Map != seen.Map {
		return k.Ack(), nil
	}
	k.acceptNews(left)
	return k.Ack(), nil
}

const howToConfirm = "the node asks again automatically; if that does not help, " +
	"compare the hash that gnt-cluster map shows on the master, and run: noded trust HASH"

// acceptNews makes the node accept maps and beacons for one lease, and applies the beacon that it has
// held back.
func (k *Keeper) acceptNews(left Doubt) {
	k.news.Lock()
	defer k.news.Unlock()
	v := k.View()
	if v.Map == nil {
		return
	}
	k.contact.few.Store(left == DoubtChanges)
	k.contact.until.Store(int64(k.cfg.Clocks().Boot + v.Map.Lease()))
	if k.newest != nil && k.newest.Map == v.Map.Hash {
		k.noteVerifiedTime(k.newest.Time)
	}
}

// cutAtDoubt returns the maps before the first one that the node may not accept yet. Recovery
// keys sign a higher epoch, so that one is always accepted.
func cutAtDoubt(held *Verified, taken []*Verified, doubt Doubt) ([]*Verified, error) {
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

// Away reports whether no map or beacon has arrived for longer than d. It also reports true if the
// clock is so far behind the newest verified time that this cannot be decided.
func (l Lease) Away(d time.Duration, c Clocks) bool {
	silence := l.now(c).Sub(l.last)
	return silence > d || silence < -d
}
