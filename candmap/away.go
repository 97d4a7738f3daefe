package candmap

import (
	"context"
	"sync/atomic"
	"time"

	"rolekey/cluster"
)

// Doubt specifies which maps and beacons a node must not accept yet, because it has been out of contact
// with the cluster. Voters may have lost their role in the meantime, and their signatures would still
// verify against the node's old map.
type Doubt uint8

// The values of Doubt. Sure means that there is no restriction.
//
// DoubtAll means that the node has received nothing for longer than a lease. Until other nodes of its
// roster confirm which map is valid, it accepts no map of its current epoch, and no beacon renews its
// lease.
//
// DoubtChanges means that the node has polled other nodes, but too few answered. It accepts maps and
// beacons again, except for maps that change the signing authority.
const (
	Sure Doubt = iota
	DoubtChanges
	DoubtAll
)

// contact records the result of the last poll, in which this node asked other nodes which map they
// hold. How long this node has been out of contact is not stored here, but in its Lease.
type contact struct {
	// until is the boot-clock time up to which the node accepts maps and beacons without another poll,
	// even though its lease has expired.
	until atomic.Int64

	// few is true if too few nodes answered the poll.
	few atomic.Bool
}

// Doubt returns the current restriction on the maps and beacons that this node may accept after having
// been out of contact. It returns Sure, which means no restriction, if KeeperConfig.Polls is false or
// the node has no map.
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

// Vouch makes the node accept maps and beacons for the length of one lease, without first asking other
// nodes which map is valid. Call Vouch when the local administrator or a join token has authenticated
// the current map.
func (k *Keeper) Vouch() { k.resumeUpdates(Sure) }

// Resolve applies v, the result of polling other nodes for their maps. It puts v.Maps in force. The
// node, which was out of contact, then accepts new maps and beacons again as far as v.Doubt allows.
// Resolve returns an error if the polled nodes disagree. The argument seen must contain the map that
// was passed to Poll.Weigh.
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

	k.resumeUpdates(left)
	return k.Ack(), nil
}

const howToConfirm = "the node asks again automatically; if that does not help, " +
	"compare the hash that gnt-cluster map shows on the master, and run: noded trust HASH"

// resumeUpdates makes a node that was out of contact accept maps and beacons again, for the length of
// one lease. If the argument left is DoubtChanges, the node still refuses changes of the signing
// authority.
//
// Beacons that arrived under DoubtAll did not renew the lease. So resumeUpdates renews the lease from
// the newest beacon, provided that this beacon is for the current map.
func (k *Keeper) resumeUpdates(left Doubt) {
	k.news.Lock()
	defer k.news.Unlock()
	v := k.View()
	if v.Map == nil {
		return
	}
	k.contact.few.Store(left == DoubtChanges)
	k.contact.until.Store(int64(k.cfg.Clocks().Boot + v.Map.Lease()))
	if k.newest != nil && k.newest.Map == v.Map.Hash {
		k.renewLeaseFrom(k.newest.Time)
	}
}

// cutAtDoubt applies the restriction on new maps (a Doubt) of a node that was out of contact. The
// argument held is the current map, and the argument taken lists its verified successors. cutAtDoubt
// returns the successors before the first forbidden one, and an error if there is a forbidden one. A
// map that raises the epoch is always allowed, because the recovery keys signed it.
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
// clock is more than d behind the timestamp of the newest map or beacon, because the length of the gap
// is then unknown.
func (l Lease) Away(d time.Duration, c Clocks) bool {
	silence := l.now(c).Sub(l.last)
	return silence > d || silence < -d
}
