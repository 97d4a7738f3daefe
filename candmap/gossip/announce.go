package gossip

import (
	"errors"
	"fmt"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
)

// announcement is a beacon that is ready to be sent. The zero announcement is older than
// all others.
type announcement struct {
	beacon candmap.Beacon
	hash   cluster.Digest // hash of the beacon's payload
	msg    []byte
}

func (a *announcement) newerThan(o *announcement) bool {
	if order := a.beacon.At().Compare(o.beacon.At()); order != 0 {
		return order > 0
	}
	return a.beacon.Time.After(o.beacon.Time)
}

// prepare checks the beacon in env against the map m, and encodes it as an announcement. If the beacon
// is for m, only the signatures of a bare majority of the voters are kept. prepare returns an error if
// the message is still larger than MaxMessage.
func prepare(env candmap.Envelope, m *candmap.Verified) (announcement, error) {
	if m == nil {
		return announcement{}, errors.New("prepare announcement: this node holds no candidate map")
	}

	bare, err := trim(env, m)
	if err != nil {
		return announcement{}, err
	}
	msg := bare.Encode()
	if len(msg) > MaxMessage {
		return announcement{}, fmt.Errorf("prepare announcement: %d bytes, the limit is %d", len(msg), MaxMessage)
	}

	b, err := candmap.DecodeBeacon(bare.Payload)
	if err != nil {
		return announcement{}, fmt.Errorf("prepare announcement: %w", err)
	}
	if b.At() != m.At() {
		// The beacon is for another map than m, and that map may have different voters. So add back as
		// many of the beacon's signatures as fit into the message.
		msg = addSignatures(bare, env.Signatures).Encode()
	}
	return announcement{*b, bare.Hash(), msg}, nil
}

// isOutdated reports whether env is a beacon for a map that is older than m.
func isOutdated(env candmap.Envelope, m *candmap.Verified) bool {
	b, err := candmap.DecodeBeacon(env.Payload)
	return err == nil && m != nil && m.At().Newer(b.At())
}

// Announce spreads a beacon that this node received outside gossip, for example in a push from the
// master. The beacon is spread only if it is newer than the last announced one.
//
// A beacon that is too large or has too few valid signatures is rejected. The rejection is logged and
// counted, unless the beacon is for an older map than the current one. That happens when the map
// changes after the caller has verified the beacon.
func (g *Gossip) Announce(env candmap.Envelope) {
	m := g.cfg.Holder.View().Map
	switch a, err := prepare(env, m); {
	case err != nil && isOutdated(env, m):
	case err != nil:
		g.count.refused.Add(1)
		g.log.Warn("announcement refused", zap.Error(err))
	case g.out.offer(a):
		g.count.queued.Add(1)
	}
}

// current returns this node's newest beacon, encoded as a gossip message, or nil if there is none to
// send.
func (g *Gossip) current() []byte {
	env, ok := g.cfg.Holder.Beacon()
	if !ok {
		return nil
	}

	g.out.mu.Lock()
	newest := g.out.newest
	g.out.mu.Unlock()
	if newest.msg != nil && newest.hash == env.Hash() {
		return newest.msg
	}

	// The cached announcement is for a different beacon, or there is none, so encode this beacon.
	a, err := prepare(env, g.cfg.Holder.View().Map)
	if err != nil {
		g.log.Debug("no announcement to exchange", zap.Error(err))
		return nil
	}
	return a.msg
}
