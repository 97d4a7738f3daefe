package jobs

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"rolekey/candmap/gossip"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// gossipPhaseTimeout is how long a phase of the gossip key rotation waits for reachable nodes to apply the
// change. gossipQueryTimeout is the timeout for one query to a node. A phase does not wait for unreachable
// nodes.
const (
	gossipPhaseTimeout = 10 * time.Second
	gossipQueryTimeout = 3 * time.Second
)

// renewGossip replaces the gossip key: all nodes learn the new key, then encrypt with
// it, then forget the old one.
func renewGossip(ctx context.Context, r *engine.Run, left *checkpoint) error {
	old := func(k cluster.Secret) bool { return slices.Contains(left.Renew.Gossip, cluster.DigestOf(k.Reveal())) }
	for {
		keys := r.State().GossipKeys()
		var err error
		switch last := keys[len(keys)-1]; {
		case len(keys) == 1 && !old(last):
			followed, err := awaitGossipKeys(ctx, r, "retire")
			if err == nil {
				left.Renew.logRenewed(r, "the gossip key", countsNodes, r.State().SortedNodes(), func(n *state.Node) bool { return followed[n.UUID] })
			}
			return err
		case old(keys[0]) && old(last): // there is no new key yet
			if r.IsCanceling() {
				return engine.ErrCanceled
			}
			err = setGossipKeys(ctx, r, keys[0], newGossipKey())
		case old(keys[0]):
			err = switchGossipKey(ctx, r, keys)
		default:
			if _, err = awaitGossipKeys(ctx, r, "switch"); err == nil {
				err = setGossipKeys(ctx, r, keys[0])
			}
		}

		if err != nil {
			return err
		}
	}
}

// switchGossipKey waits for the nodes to receive the new key, keys[1], and then makes it the key that
// they encrypt with. If the job is canceled first, it removes the new key instead.
func switchGossipKey(ctx context.Context, r *engine.Run, keys []cluster.Secret) error {
	if !r.IsCanceling() {
		if _, err := awaitGossipKeys(ctx, r, "overlap"); err != nil {
			return err
		}
	}
	if r.IsCanceling() {
		if err := setGossipKeys(ctx, r, keys[0]); err != nil {
			return err
		}
		return engine.ErrCanceled
	}
	return setGossipKeys(ctx, r, keys[1], keys[0])
}

func newGossipKey() cluster.Secret {
	key := make([]byte, gossip.KeySize)
	_, _ = rand.Read(key) // never fails
	return cluster.NewSecret(key)
}

func setGossipKeys(ctx context.Context, r *engine.Run, keys ...cluster.Secret) error {
	_, err := r.CommitPhase(ctx, state.KindGossipKeys, func(u *state.JobUpdate) any { return state.GossipKeys{Keys: keys, Job: u} })
	return err
}

// awaitGossipKeys waits until the reachable nodes have the current gossip keys. followed is true for
// each node that has them.
func awaitGossipKeys(ctx context.Context, r *engine.Run, phase string) (followed map[cluster.NodeID]bool, err error) {
	var want []cluster.Digest
	for _, k := range r.State().GossipKeys() {
		want = append(want, cluster.DigestOf(k.Reveal()))
	}
	return awaitNodes(ctx, r, "gossip key: "+phase, func(s rpc.NodeState) bool { return slices.Equal(s.GossipKeys, want) })
}

// awaitNodes polls the online nodes until the state of each reachable node satisfies the given
// predicate, for at most gossipPhaseTimeout. It adds the outcome to the job's progress. The returned
// map is true for each node that satisfied the predicate.
func awaitNodes(ctx context.Context, r *engine.Run, phase string, has func(rpc.NodeState) bool) (followed map[cluster.NodeID]bool, err error) {
	bounded, cancel := context.WithTimeout(ctx, gossipPhaseTimeout)
	defer cancel()

	online := slices.DeleteFunc(slices.Clone(r.State().SortedNodes()), func(n *state.Node) bool { return n.Flags.Offline })
	var missed []string
	followed = map[cluster.NodeID]bool{}
	for i, why := range task.Map(online, task.Unlimited, func(n *state.Node) string { return awaitNode(bounded, r, n.UUID, has) }) {
		followed[online[i].UUID] = why == ""
		if why != "" {
			missed = append(missed, fmt.Sprintf("%s %s", online[i].Name, why))
		}
	}

	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	r.AddPhaseProgress(phase, len(online), missed)
	return followed, nil
}

// awaitNode polls a node until the node's state satisfies the given predicate. It returns "" on
// success, and otherwise the reason for giving up.
func awaitNode(ctx context.Context, r *engine.Run, node cluster.NodeID, has func(rpc.NodeState) bool) (why string) {
	err := task.Retry(ctx, engine.FollowBackoff, func() (bool, error) {
		asking, cancel := context.WithTimeout(ctx, gossipQueryTimeout)
		defer cancel()

		s, err := r.Master.Inspect(asking, node)
		if err != nil && !engine.IsNotReady(err) {
			why = "unreachable"
		}
		return why != "" || (err == nil && has(s)), nil
	})
	if err != nil {
		return "has not followed yet"
	}
	return why
}

// rotateGossip replaces the gossip key after a node's removal, because the removed node still knows the
// key. It submits a separate job for this, so that the removal does not have to wait.
func rotateGossip(ctx context.Context, r *engine.Run) error {
	op, err := ops.ClusterRenewCrypto.Encode(ops.RenewRequest{Renew: wire.Renew{GossipKey: true}, AfterRemoval: true}, opcode.Options{})
	if err != nil {
		return err
	}

	for j := range r.State().ActiveJobs() {
		if j.Status == state.JobQueued && slices.Contains(j.Summary, op.Summary) {
			return nil
		}
	}
	return r.Submit(ctx, op)
}
