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

// Since returns the maps that a node needs to catch up from the given version: the later maps that
// changed the signing authority, oldest first, and then the current map. If the maps do not fit into
// one response, only the oldest ones are returned. Call Since again with the last version received.
func (k *Keeper) Since(from cluster.Version) []Envelope {
	view := k.View()
	if !view.At().Newer(from) {
		return nil
	}
	links := k.listSignerChanges(from, view.At())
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
// pass to Fill. If the maps do not fit into one response, only the newest ones are returned. A node
// that needs even older maps could not catch up anyway, because its TrustPeriod has long expired.
func (k *Keeper) Chain() []Envelope {
	links := k.listSignerChanges(cluster.Version{}, k.View().At())
	slices.Reverse(links)
	newest, _ := k.read(links)
	slices.Reverse(newest)
	return newest
}

// listSignerChanges returns the links of the maps that changed the signing authority strictly
// between the two given versions.
func (k *Keeper) listSignerChanges(after, before cluster.Version) []Link {
	return slices.DeleteFunc(k.chain.copyLinks(), func(l Link) bool {
		return !l.Authority || !l.At.Newer(after) || !before.Newer(l.At)
	})
}

// read returns the envelopes for the given links, as many as fit into one response together with the
// current map. The second result is false if the list had to be truncated. An unreadable map is
// skipped, and the receiver has to fetch that map from another node.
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

// Fill adds missing earlier maps to this node's chain, the stored history of maps. envs is ordered
// oldest first, as returned by Since on another node.
//
// Each map of envs must be a valid successor of the previous one. The sequence must also lead to a map
// that this node already has. Forged maps cannot meet this second condition.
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

// verifyOlderMaps verifies the maps of envs in order, and returns them. The first map is verified
// against its own voters, and each further map against its predecessor. The result ends before the
// first map that is at least as new as the current map, the argument held.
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

// findAnchor returns the map at which a received history of maps connects to this node's own chain. The
// argument last is the newest received map. The anchor is the oldest stored map with the same or a
// higher version. It must be either that received map or a valid successor of that map; otherwise
// findAnchor returns an error.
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

// recordSkip records the old map if the node skips versions in moving to the next map. checkSkips later
// checks the skipped maps against the old one, to detect forks. The old map is kept in memory, because a
// power failure may have destroyed the copy in the stored chain. The caller must hold k.installLock.
func (k *Keeper) recordSkip(old, next *Verified) {
	if old != nil && next.Epoch == old.Epoch && next.Version > old.Version+1 {
		k.skippedFrom[k.skips%maxSkips].Store(old)
		k.skips++
	}
}

// checkSkips looks for a fork in the map versions that this node has skipped. It compares the map in
// env with the last map before each gap, as saved by recordSkip. If two maps contradict each other,
// both are saved as evidence.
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
