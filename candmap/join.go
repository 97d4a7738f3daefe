package candmap

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"rolekey/cluster"
)

// Join accepts the first map of a node that is admitted: the map whose hash is in the
// join token, and the maps that follow from it. The string proves that the map is
// trusted today, so its age does not matter. Check Durable in the acknowledgement before
// you rely on it.
func (k *Keeper) Join(ctx context.Context, pinned Envelope, pin cluster.Digest, chain []Envelope, docs [][]byte) (Ack, error) {
	return k.installTrustedMaps(ctx, docs, func() ([]*Verified, error) {
		if held := k.View().Map; held != nil {
			return nil, cluster.Errorf(cluster.CodeConflict, "join: this node already holds map %s of cluster %s", held.At(), held.Cluster).
				WithHint("noded status shows its cluster; if this machine is to leave it, run noded leave --yes first")
		}
		first, err := k.verifyPinned(pinned, pin)
		if err != nil {
			return nil, wrapCode("join", err)
		}
		more, err := followChain(first, chain, func(*Verified) bool { return false })
		if err != nil && !errors.Is(err, ErrKnown) {
			return nil, wrapCode("join", err)
		}
		return append([]*Verified{first}, more...), nil
	})
}

// Create accepts the first map of a new cluster, which this node has made.
func (k *Keeper) Create(ctx context.Context, first Envelope, docs [][]byte) (Ack, error) {
	return k.Join(ctx, first, first.Hash(), nil, docs)
}

// Trust accepts a map whose hash local root has confirmed. This is needed after the trust
// period, after damage to the disk, or when the chain was lost. The map still must belong
// to this cluster, be signed by its own voters, and be newer than every map that this
// node ever held.
func (k *Keeper) Trust(ctx context.Context, env Envelope, pin cluster.Digest, docs [][]byte) (Ack, error) {
	return k.installTrustedMaps(ctx, docs, func() ([]*Verified, error) {
		next, err := k.verifyPinned(env, pin)
		if err != nil {
			return nil, wrapCode("trust map", err)
		}
		if held := k.View().Map; held != nil {
			switch {
			case next.Cluster != held.Cluster:
				return nil, cluster.Errorf(cluster.CodeConflict, "trust map: it belongs to another cluster, %s", next.Cluster)
			case next.Hash == held.Hash:
				return nil, nil
			case !next.At().Newer(held.At()):
				return nil, newOlderError("map", next.At(), held.At())
			}
		} else if newest := k.chain.findNewestVersion(); newest.Newer(next.At()) {
			return nil, newOlderError("map", next.At(), newest)
		}
		k.cfg.Log.Warn("map trusted by order of local root", zap.Stringer("version", next.At()), zap.Stringer("hash", next.Hash))
		return []*Verified{next}, nil
	})
}

// DeliverCommitted accepts a map that the caller has derived from its own replicated log. It verifies
// the signatures as Deliver does, but does not apply the long-range rule. So it is not for maps that
// another node has sent.
func (k *Keeper) DeliverCommitted(ctx context.Context, env Envelope, docs [][]byte) (Ack, error) {
	return k.installTrustedMaps(ctx, docs, func() ([]*Verified, error) {
		held := k.View().Map
		if held == nil {
			return nil, k.newNoMapError()
		}
		next, err := Follow(held, env)
		if errors.Is(err, ErrKnown) {
			return nil, nil
		}
		return []*Verified{next}, err
	})
}

func (k *Keeper) verifyPinned(env Envelope, pin cluster.Digest) (*Verified, error) {
	v, err := Genesis(env, pin)
	if err != nil {
		return nil, err
	}
	return v, k.checkCluster(v)
}

// installTrustedMaps puts the maps that choose returns in force. choose runs while it holds the
// turn. The first of these maps is trusted by its hash.
func (k *Keeper) installTrustedMaps(ctx context.Context, docs [][]byte, choose func() ([]*Verified, error)) (Ack, error) {
	if err := k.NeedsUpgrade(); err != nil && k.View().Map == nil {
		return k.Ack(), err
	}
	if err := k.acquireLock(ctx, k.turn); err != nil {
		return k.Ack(), err
	}
	if err := k.startInTurn(ctx, docs, choose); err != nil {
		return k.Ack(), err
	}
	k.Vouch()
	k.settle(ctx, true)
	return k.Ack(), nil
}

func (k *Keeper) startInTurn(ctx context.Context, docs [][]byte, choose func() ([]*Verified, error)) error {
	defer k.giveBack(k.turn)
	taken, err := choose()
	if err != nil || len(taken) == 0 {
		return err
	}
	old := k.View()
	next := &View{Map: taken[len(taken)-1], Roster: old.Roster}
	k.completeRoster(next, docs)
	k.enforce(ctx, old, next, taken)
	return nil
}
