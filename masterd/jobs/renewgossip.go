package jobs

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"

	"rolekey/candmap/gossip"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// A phase waits up to this long for nodes that answer and have not followed yet, and
// asks them at this pace. It does not wait for nodes that do not answer.
const (
	followLimit    = 10 * time.Second
	followAsk      = 3 * time.Second
	followPause    = 20 * time.Millisecond
	followPauseMax = 500 * time.Millisecond
)

// renewGossip replaces the gossip key: all nodes learn the new key, then encrypt with
// it, then forget the old one.
func (r *run) renewGossip(ctx context.Context, left *resume) error {
	old := func(k cluster.Secret) bool { return slices.Contains(left.Renew.Gossip, cluster.DigestOf(k.Reveal())) }
	for {
		keys := r.c.State().GossipKeys()
		var err error
		switch last := keys[len(keys)-1]; {
		case len(keys) == 1 && !old(last):
			return r.gossipHeld(ctx, "retire")
		case old(keys[0]) && old(last): // there is no new key yet
			if r.canceling() {
				return errCanceled
			}
			err = r.setGossip(ctx, keys[0], newGossipKey())
		case old(keys[0]):
			err = r.useGossip(ctx, keys)
		default:
			if err = r.gossipHeld(ctx, "switch"); err == nil {
				err = r.setGossip(ctx, keys[0])
			}
		}
		if err != nil {
			return err
		}
	}
}

// useGossip has nodes encrypt with the second key once they know it.
func (r *run) useGossip(ctx context.Context, keys []cluster.Secret) error {
	if !r.canceling() {
		if err := r.gossipHeld(ctx, "overlap"); err != nil {
			return err
		}
	}
	if r.canceling() {
		if err := r.setGossip(ctx, keys[0]); err != nil {
			return err
		}
		return errCanceled
	}
	return r.setGossip(ctx, keys[1], keys[0])
}

func newGossipKey() cluster.Secret {
	key := make([]byte, gossip.KeySize)
	_, _ = rand.Read(key) // never fails since Go 1.24
	return cluster.NewSecret(key)
}

func (r *run) setGossip(ctx context.Context, keys ...cluster.Secret) error {
	u := r.said()
	spread, err := r.c.Change(ctx, state.KindGossipKeys, state.GossipKeys{Keys: keys, Job: &u}, r.job.Actor, r.job.RequestID)
	if err != nil {
		return err
	}
	r.drained()
	if spread.All > 0 {
		r.report(spread)
	}
	return nil
}

// gossipHeld waits until the nodes that answer have the present keys.
func (r *run) gossipHeld(ctx context.Context, phase string) error {
	var want []cluster.Digest
	for _, k := range r.c.State().GossipKeys() {
		want = append(want, cluster.DigestOf(k.Reveal()))
	}
	return r.follow(ctx, "gossip key: "+phase, func(s rpc.NodeState) bool { return slices.Equal(s.GossipKeys, want) })
}

// follow waits, for a limited time, until the nodes that answer have followed a change,
// and reports how many have.
func (r *run) follow(ctx context.Context, phase string, has func(rpc.NodeState) bool) error {
	bounded, cancel := context.WithTimeout(ctx, followLimit)
	defer cancel()
	var mu sync.Mutex
	var missed []string
	var all task.Fanout
	asked := 0
	for _, n := range r.c.State().SortedNodes() {
		if n.Flags.Offline {
			continue
		}
		asked++
		all.Go(func() {
			if why := r.followed(bounded, n.UUID, has); why != "" {
				mu.Lock()
				defer mu.Unlock()
				missed = append(missed, fmt.Sprintf("%s %s", n.Name, why))
			}
		})
	}
	all.Wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	r.toldOf(phase, asked, missed)
	return nil
}

// followed waits for one node, and returns why it stopped waiting.
func (r *run) followed(ctx context.Context, node cluster.NodeID, has func(rpc.NodeState) bool) string {
	for wait := followPause; ; wait = min(2*wait, followPauseMax) {
		asking, cancel := context.WithTimeout(ctx, followAsk)
		s, err := r.c.Inspect(asking, node)
		cancel()
		switch {
		case err == nil && has(s):
			return ""
		case err != nil && !notYet(err):
			return "unreachable"
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return "has not followed yet"
		}
	}
}

// rotateGossip replaces the gossip key that a removed node knows. It submits a job for
// that, so that the removal does not wait.
func (r *run) rotateGossip(ctx context.Context) error {
	s := r.c.State()
	if s.FeatureLevel < state.LevelRenew {
		_, err := r.c.Change(ctx, state.KindGossipChange, state.GossipChange{Key: newGossipKey()}, r.job.Actor, r.job.RequestID)
		return err
	}
	const about = "gossip key"
	for j := range s.ActiveJobs() {
		if j.Status == state.JobQueued && slices.Contains(j.Summary, opcode.Summary(opcode.ClusterRenewCrypto, about)) {
			return nil
		}
	}
	return r.submit(ctx, opcode.ClusterRenewCrypto, about, map[string]bool{"new_gossip_key": true, "after_removal": true})
}
