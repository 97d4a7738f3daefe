package candmap

import (
	"errors"

	"rolekey/cluster"
)

// DeliverBeacon verifies and records a beacon. It returns true if the beacon is newer than all earlier
// beacons, and is for the current map or a later map. Only then should the caller pass the beacon on to
// other nodes. A beacon for a later map shows that the current map has been replaced, and so does not
// renew the lease.
func (k *Keeper) DeliverBeacon(env Envelope) (news bool, err error) {
	for {
		view := k.View()
		if view.Map == nil {
			return false, k.newNoMapError()
		}

		b, err := VerifyBeacon(view.Map, env)
		if err != nil {
			if fork, ok := errors.AsType[*ForkError](err); ok {
				k.keepEvidence(fork)
			}
			return false, err
		}

		if news, ok := k.recordBeacon(view, &receivedBeacon{b, env}); ok {
			return news, nil
		}
	}
}

// recordBeacon records b if b is the newest beacon so far, and reports that in its first result. The
// caller must have verified b against the given view. If another map has come into force since then, ok
// is false and the caller must verify b again.
func (k *Keeper) recordBeacon(view *View, b *receivedBeacon) (news, ok bool) {
	k.news.Lock()
	defer k.news.Unlock()

	if k.View().Map != view.Map {
		return false, false
	}
	if !b.newerThan(k.newest) {
		return false, true
	}

	k.newest = b
	if b.At() == view.At() && k.Doubt() != DoubtAll {
		k.renewLeaseFrom(b.Time)
	}
	return true, true
}

func (b *receivedBeacon) newerThan(o *receivedBeacon) bool {
	if o == nil || b.At() != o.At() {
		return o == nil || b.At().Newer(o.At())
	}
	return b.Time.After(o.Time)
}

// Beacon returns the newest verified beacon, so that it can be passed on to other nodes. The second
// result is false if there is none.
func (k *Keeper) Beacon() (Envelope, bool) {
	k.news.Lock()
	defer k.news.Unlock()
	if k.newest == nil {
		return Envelope{}, false
	}
	return k.newest.env, true
}

// Behind reports whether a beacon has proved that a newer map than this node's exists, and returns the
// version of that map. The caller should then fetch the map.
func (k *Keeper) Behind() (cluster.Version, bool) {
	k.news.Lock()
	defer k.news.Unlock()
	if k.newest == nil || !k.newest.At().Newer(k.View().At()) {
		return cluster.Version{}, false
	}
	return k.newest.At(), true
}
