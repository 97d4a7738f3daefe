package candmap

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"rolekey/cluster"
)

// maxAnswer limits the payload bytes in one answer of Since.
const maxAnswer = 4 << 20

// Since returns the maps that a node with version from needs: those that changed the
// authority since then, oldest first, and the current map. If they do not fit into one
// answer, it returns the first of them; call it again with the last version received.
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

// FindMap returns the current map or an earlier one that this node keeps, by the hash of its payload.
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

// Chain returns the newest maps before the current one that changed the authority, oldest
// first, for Fill. One answer is enough: a node that missed more changes has lost its
// trust long before.
func (k *Keeper) Chain() []Envelope {
	links := k.listAuthorityChanges(cluster.Version{}, k.View().At())
	slices.Reverse(links)
	newest, _ := k.read(links)
	slices.Reverse(newest)
	return newest
}

// listAuthorityChanges returns the links between two versions that changed the authority.
func (k *Keeper) listAuthorityChanges(after, before cluster.Version) []Link {
	return slices.DeleteFunc(k.chain.copyLinks(), func(l Link) bool {
		return !l.Authority || !l.At.Newer(after) || !before.Newer(l.At)
	})
}

// read returns the envelopes of links, as many as fit into one answer together with the
// current map. whole reports whether all did. It skips a map that cannot be read, which
// the receiver then fetches from another node.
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

// Fill adds earlier maps, as Since returned them, to the chain of a node that has not seen
// them. The maps are oldest first. Each must follow from the one before, and the
// last must lead to a map of this node's own chain. Invented maps cannot do that.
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
	for i, v := range slices.Backward(walk) { // so that an interruption leaves no gap
		link := Link{At: v.At(), Hash: v.Hash, Authority: i == 0 || v.ChangesAuthority(walk[i-1])}
		if err := k.fillLink(ctx, link, v.Envelope); err != nil {
			return fmt.Errorf("fill chain: %w", err)
		}
	}
	return nil
}

// fillLink stores one earlier map. It takes the disk for this map only, so that a revocation does
// not wait for a whole chain.
func (k *Keeper) fillLink(ctx context.Context, l Link, env Envelope) error {
	if known, ok := k.chain.find(l.At); ok && (known.Authority || !l.Authority) {
		return nil
	}
	if err := k.acquireLock(ctx, k.disk); err != nil {
		return err
	}
	defer k.giveBack(k.disk)
	return k.chain.insert(l, env)
}

// verifyOlderMaps verifies maps that are older than held, each by the one before it.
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

// findAnchor returns the oldest map of this node's own chain that is not older than last.
// It must be last itself or follow from it.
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

// maxSkips is the number of skips that can be checked afterwards.
const maxSkips = 8

// noteSkip remembers a map that this node leaves for one that is not its successor. The chain may lack it
// after a power failure. The caller holds turn.
func (k *Keeper) noteSkip(old, next *Verified) {
	if old != nil && next.Epoch == old.Epoch && next.Version > old.Version+1 {
		k.skippedFrom[k.skips%maxSkips].Store(old)
		k.skips++
	}
}

// checkSkips keeps the evidence of a fork if a map that this node has skipped contradicts the one that it held.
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
