package candmap

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"rolekey/cluster"
)

// Join installs the first maps of a node that joins a cluster. The argument pin is the map hash from
// the join token, the argument pinned is the map with that hash, and the argument chain holds later
// maps. The token proves that the pinned map is trusted today, so the age of the map does not matter.
// Check Ack.Durable before you rely on the map being on disk.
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

// Trust installs a map whose hash, pin, the local administrator has confirmed. This is needed after the
// TrustPeriod has expired, after damage to the disk, or when the intermediate maps are lost. The map
// must still belong to this cluster, be signed by its own voters, and not be older than any map that
// this node has held.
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
// the signatures as Deliver does, but accepts a change of the signing authority even after the
// TrustPeriod has expired. So it must not be used for maps that another node has sent.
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

// installTrustedMaps enforces and stores the maps that the given callback returns, without verifying them.
// The callback runs under k.installLock and must verify the maps itself. It may accept the first map on
// the basis of a trusted hash.
func (k *Keeper) installTrustedMaps(ctx context.Context, docs [][]byte, choose func() ([]*Verified, error)) (Ack, error) {
	if err := k.NeedsUpgrade(); err != nil && k.View().Map == nil {
		return k.Ack(), err
	}
	if err := k.acquireLock(ctx, k.installLock); err != nil {
		return k.Ack(), err
	}
	if err := k.enforceChosenMaps(ctx, docs, choose); err != nil {
		return k.Ack(), err
	}
	k.Vouch()
	k.enforceAndStore(ctx, true)
	return k.Ack(), nil
}

func (k *Keeper) enforceChosenMaps(ctx context.Context, docs [][]byte, choose func() ([]*Verified, error)) error {
	defer k.releaseLock(k.installLock)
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
