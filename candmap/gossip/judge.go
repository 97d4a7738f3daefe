package gossip

import (
	"bytes"
	"context"
	"errors"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"rolekey/candmap"
	"rolekey/cluster"
)

// receive queues a copy of a message from memberlist, which reuses the buffer msg. It must not block.
func (g *Gossip) receive(msg []byte) {
	g.count.received.Add(1)
	if len(msg) > MaxMessage {
		g.count.tooLarge.Add(1)
		return
	}
	switch g.in.put(msg) {
	case putEvicted:
		g.count.dropped.Add(1)
	case putAgain:
		g.count.duplicates.Add(1)
	}
}

// processMessages processes received messages, the newest first, until ctx is done. Each signature
// check needs a permit from a rate limiter. The loop obtains the permit before picking a message, so
// that a message that arrives during the wait goes first. An unused permit is kept for the next
// message.
func (g *Gossip) processMessages(ctx context.Context) error {
	permits := rate.NewLimiter(checksPerSec, checksAtOnce)
	permit := false
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-g.in.ready:
		}

		for {
			if !permit && permits.Wait(ctx) != nil {
				return nil
			}
			permit = true

			msg := g.in.pop()
			if msg == nil {
				break
			}
			permit = !g.processMessage(msg)
		}
	}
}

// processMessage processes one received message, and reports whether it had to verify signatures. A message that
// a majority of the voters has not signed does not change the map or the lease.
func (g *Gossip) processMessage(msg []byte) (checked bool) {
	env, err := candmap.ParseEnvelope(msg)
	if err != nil || env.PayloadType != candmap.BeaconType {
		g.count.malformed.Add(1)
		return false
	}

	held, ok := g.cfg.Holder.Beacon()
	m := g.cfg.Holder.View().Map
	switch {
	case ok && bytes.Equal(held.Payload, env.Payload):
		g.count.duplicates.Add(1)
	case m == nil:
		g.count.noMap.Add(1)
	case !couldProve(env, m):
		g.handleUnverified(env, m)
	default:
		g.deliver(env, m)
		return true
	}
	return false
}

// handleUnverified handles an announcement that lacks the signatures of a majority of m's voters, and is
// therefore neither accepted nor passed on. An announcement for another version of this cluster's map
// may have been signed by different voters, so it is not counted as suspicious. If that version is
// newer than m, OnUnverified is called.
func (g *Gossip) handleUnverified(env candmap.Envelope, m *candmap.Verified) {
	b, err := candmap.DecodeBeacon(env.Payload)
	switch {
	case err != nil || b.Cluster != m.Cluster || b.At() == m.At():
		g.count.unproven.Add(1)
	case m.At().Newer(b.At()):
		g.count.old.Add(1)
	default:
		g.count.unverified.Add(1)
		g.cfg.OnUnverified(b.At())
	}
}

// deliver passes a beacon to the Holder for verification, and spreads the beacon if it is new. The
// caller has checked that the signatures in env claim to be from a majority of the voters of the map m.
// The Holder may have a newer map than m by this time.
func (g *Gossip) deliver(env candmap.Envelope, m *candmap.Verified) {
	news, err := g.cfg.Holder.DeliverBeacon(env)
	switch now := g.cfg.Holder.View().Map; {
	case cluster.CodeOf(err) == cluster.CodeBadSignature && now != nil && now != m:
		g.handleUnverified(env, now)
	case err != nil:
		g.refused(err)
	case !news:
		g.count.old.Add(1)
	default:
		g.count.news.Add(1)
		g.Announce(env) // memberlist does not forward received messages by itself
		g.cfg.OnNews(env)
	}
}

func (g *Gossip) refused(err error) {
	var fork *candmap.ForkError
	switch code := cluster.CodeOf(err); {
	case errors.As(err, &fork):
		g.count.forked.Add(1)
	case code == cluster.CodeMapOlder:
		g.count.old.Add(1)
	case code == cluster.CodeNoMap:
		g.count.noMap.Add(1)
	case code == cluster.CodeBadSignature:
		g.count.unproven.Add(1)
	default:
		g.count.malformed.Add(1)
	}

	g.log.Debug("received announcement refused", zap.Error(err))
}
