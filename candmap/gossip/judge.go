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

// receive accepts a message from memberlist, which reuses the buffer. It must not block.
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

// judgeAll processes messages, the newest first. It waits for a permit to check
// signatures before it picks a message, so a newer message that arrives during the wait
// comes first. A message that needs no signature check leaves the permit for the next
// one.
func (g *Gossip) judgeAll(ctx context.Context) error {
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
			permit = !g.judge(msg)
		}
	}
}

// judge processes one message, and reports whether it checked signatures. An unproven
// message has no effect.
func (g *Gossip) judge(msg []byte) (checked bool) {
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
		g.wonder(env, m)
	default:
		g.deliver(env, m)
		return true
	}
	return false
}

// wonder handles an announcement without the signatures of a majority of the voters. It
// changes nothing and is not passed on. Other voters may have signed it if it is of another
// map, so it is suspicious only if it names the version of m.
func (g *Gossip) wonder(env candmap.Envelope, m *candmap.Verified) {
	b, err := candmap.DecodeBeacon(env.Payload)
	switch {
	case err != nil || b.Cluster != m.Cluster || b.At() == m.At():
		g.count.unproven.Add(1)
	case m.At().Newer(b.At()):
		g.count.old.Add(1)
	default:
		g.count.rumours.Add(1)
		g.cfg.OnRumour(b.At())
	}
}

// deliver passes a beacon to the holder for verification, and spreads it if it is new. It
// names enough voters of m, which the holder may have replaced since.
func (g *Gossip) deliver(env candmap.Envelope, m *candmap.Verified) {
	news, err := g.cfg.Holder.DeliverBeacon(env)
	switch now := g.cfg.Holder.View().Map; {
	case cluster.CodeOf(err) == cluster.CodeBadSignature && now != nil && now != m:
		g.wonder(env, now)
	case err != nil:
		g.refused(err)
	case !news:
		g.count.old.Add(1)
	default:
		g.count.news.Add(1)
		g.Announce(env) // receivers do not pass messages on by themselves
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
