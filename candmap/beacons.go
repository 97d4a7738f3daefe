package candmap

import (
	"errors"

	"rolekey/cluster"
)

// DeliverBeacon accepts a beacon. news reports whether it is newer than every beacon
// before it, and belongs to the map in force or a later one; only then should it be
// passed on. A beacon for a later map does not renew the lease of the map in force: it
// shows that the map was replaced.
func (k *Keeper) DeliverBeacon(env Envelope) (news bool, err error) {
	for {
		view := k.View()
		if view.Map == nil {
			return false, k.newNoMapError()
		}
		b, err := VerifyBeacon(view.Map, env)
		if err != nil {
			var fork *ForkError
			if errors.As(err, &fork) {
				k.keepEvidence(fork)
			}
			return false, err
		}
		if news, ok := k.recordBeacon(view, &heard{b, env}); ok {
			return news, nil
		}
	}
}

// recordBeacon records a beacon that was verified against view. ok is false if another map
// came into force in the meantime.
func (k *Keeper) recordBeacon(view *View, b *heard) (news, ok bool) {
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
		k.noteVerifiedTime(b.Time)
	}
	return true, true
}

func (b *heard) newerThan(o *heard) bool {
	if o == nil || b.At() != o.At() {
		return o == nil || b.At().Newer(o.At())
	}
	return b.Time.After(o.Time)
}

// Beacon returns the newest beacon, for other nodes.
func (k *Keeper) Beacon() (Envelope, bool) {
	k.news.Lock()
	defer k.news.Unlock()
	if k.newest == nil {
		return Envelope{}, false
	}
	return k.newest.env, true
}

// Behind returns the version of a newer map that a beacon proves to exist. This node
// should then pull it.
func (k *Keeper) Behind() (cluster.Version, bool) {
	k.news.Lock()
	defer k.news.Unlock()
	if k.newest == nil || !k.newest.At().Newer(k.View().At()) {
		return cluster.Version{}, false
	}
	return k.newest.At(), true
}
