package candmap

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"rolekey/cluster"
)

// maxAnswer limits the total payload size, in bytes, of the earlier maps that one call of Since or
// Chain returns.
const maxAnswer = 4 << 20

// Since returns the maps that a node needs to catch up if it holds the version from: the later maps
// that changed the signing authority, oldest first, and then the current map. If they do not fit into
// one response, it returns the oldest ones; call it again with the last version received.
func (k *Keeper) Since(from cluster.Version) []Envelope {
	view := k.View()
	if !view.At().Newer(from) {
		return nil
	}
	links := k.listAuthorityChanges(from, view.At())
	page, whole := k.read(links)
	if !whole {
		return page
	}
	return append(page, view.Map.Envelope)
}

// FindMap returns the map whose payload has the given hash, if that is the current map or an earlier
// one that this node still stores.
func (k *Keeper) FindMap(hash cluster.Digest) (Envelope, bool) {
	if m := k.View().Map; m != nil && m.Hash == hash {
		return m.Envelope, true
	}
	for _, l := range k.chain.copyLinks() {
		if l.Hash == hash {
			return k.chain.read(l)
		}
	}
	return Envelope{}, false
}

// Chain returns the earlier maps that changed the signing authority, oldest first, for another node to
// pass to Fill. If they do not fit into one response, it returns the newest ones. That is enough,
// because the TrustPeriod of a node that missed more changes has long expired.
func (k *Keeper) Chain() []Envelope {
	links := k.listAuthorityChanges(cluster.Version{}, k.View().At())
	slices.Reverse(links)
	newest, _ := k.read(links)
	slices.Reverse(newest)
	return newest
}

// listAuthorityChanges returns the links of the maps that changed the signing authority and whose
// versions lie strictly between after and before.
func (k *Keeper) listAuthorityChanges(after, before cluster.Version) []Link {
	return slices.DeleteFunc(k.chain.copyLinks(), func(l Link) bool {
		return !l.Authority || !l.At.Newer(after) || !before.Newer(l.At)
	})
}

// read returns the envelopes for links, as many as fit into one response together with the current map.
// whole is false if the result had to be truncated. A map that cannot be read is skipped; the receiver
// then fetches it from another node.
func (k *Keeper) read(links []Link) (envs []Envelope, whole bool) {
	size := 0
	for _, l := range links {
		env, ok := k.chain.read(l)
		if !ok {
			k.cfg.Log.Warn("map of the chain cannot be read", zap.Stringer("version", l.At))
			continue
		}

		size += len(env.Payload)
		if len(envs) == MaxChain-1 || (len(envs) > 0 && size > maxAnswer) {
			return envs, false
		}
		envs = append(envs, env)
	}

	return envs, true
}

// Fill adds earlier maps that this node has not seen to its chain, the stored history of maps. envs is
// ordered oldest first, as another node's Since returns it. Each map must verify against the one before
// it, and a map that this node already has must verify against the last. Forged maps cannot meet that
// condition.
func (k *Keeper) Fill(ctx context.Context, envs []Envelope) error {
	if len(envs) > MaxChain {
		return cluster.Errorf(cluster.CodeTooLarge, "fill chain: %d maps at once, the limit is %d", len(envs), MaxChain)
	}
	held := k.View().Map
	if held == nil {
		return k.newNoMapError()
	}

	if len(envs) > 0 {
		k.checkSkips(envs[0])
	}
	walk, err := verifyOlderMaps(held, envs)
	if err != nil || len(walk) == 0 {
		return wrapCode("fill chain", err)
	}

	anchor, err := k.findAnchor(held, walk[len(walk)-1])
	if err != nil {
		return wrapCode("fill chain", err)
	}

	for _, v := range walk {
		if known, ok := k.chain.find(v.At()); ok && known.Hash != v.Hash {
			return cluster.Errorf(cluster.CodeMapFork, "fill chain: the given map %s differs from the one that this node holds, %s", v.At(), known.Hash.Short())
		}
	}

	walk = append(walk, anchor)
	// Store the newest map first, so that an interruption leaves no gap in the chain.
	for i, v := range slices.Backward(walk) {
		link := Link{At: v.At(), Hash: v.Hash, Authority: i == 0 || v.ChangesAuthority(walk[i-1])}
		if err := k.fillLink(ctx, link, v.Envelope); err != nil {
			return fmt.Errorf("fill chain: %w", err)
		}
	}
	return nil
}

// fillLink stores one earlier map in the chain. It holds the disk lock for this one map only, so that a
// revocation does not have to wait until a whole chain is written.
func (k *Keeper) fillLink(ctx context.Context, l Link, env Envelope) error {
	if known, ok := k.chain.find(l.At); ok && (known.Authority || !l.Authority) {
		return nil
	}
	if err := k.acquireLock(ctx, k.disk); err != nil {
		return err
	}
	defer k.releaseLock(k.disk)
	return k.chain.insert(l, env)
}

// verifyOlderMaps verifies each map of envs against the one before it, and the first against its own
// voters. It returns the verified maps, and stops before the first one that is not older than held.
func verifyOlderMaps(held *Verified, envs []Envelope) (walk []*Verified, err error) {
	for i, env := range envs {
		var v *Verified
		if i == 0 {
			v, err = Genesis(env, env.Hash())
		} else {
			v, err = Follow(walk[i-1], env)
		}
		if err != nil {
			return nil, err
		}

		if v.Cluster != held.Cluster {
			return nil, cluster.Errorf(cluster.CodeBadSignature, "the map belongs to another cluster, %s", v.Cluster)
		}
		if !held.At().Newer(v.At()) {
			return walk, nil
		}

		walk = append(walk, v)
	}

	return walk, nil
}

// findAnchor returns the map at which a received history that ends with last connects to this node's
// own chain. That is the oldest stored map that is not older than last. It returns an error unless that
// map is last itself or verifies as a successor of last.
func (k *Keeper) findAnchor(held, last *Verified) (*Verified, error) {
	anchor := held.Envelope
	for _, l := range k.chain.copyLinks() {
		if last.At().Newer(l.At) || !held.At().Newer(l.At) {
			continue
		}
		if env, ok := k.chain.read(l); ok {
			anchor = env
			break
		}
	}

	next, err := Follow(last, anchor)
	if errors.Is(err, ErrKnown) {
		return last, nil
	}
	return next, err
}

// maxSkips is how many of its most recent jumps over map versions a node records, so that it can check
// the skipped maps for forks later.
const maxSkips = 8

// recordSkip records old if the node skips versions in going from old to next, so that checkSkips can
// later check the skipped maps against it. old is kept in memory because the stored chain may lack it
// after a power failure. The caller must hold the lock k.turn.
func (k *Keeper) recordSkip(old, next *Verified) {
	if old != nil && next.Epoch == old.Epoch && next.Version > old.Version+1 {
		k.skippedFrom[k.skips%maxSkips].Store(old)
		k.skips++
	}
}

// checkSkips checks whether env, a map that this node may have skipped, contradicts a map that the node
// held just before it skipped versions. If so, it saves both as evidence of a fork.
func (k *Keeper) checkSkips(env Envelope) {
	for i := range k.skippedFrom {
		if held := k.skippedFrom[i].Load(); held != nil {
			_, err := Follow(held, env)
			if fork, ok := errors.AsType[*ForkError](err); ok {
				k.keepEvidence(fork)
			}
		}
	}
}
