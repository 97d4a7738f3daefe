package candmap

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"rolekey/cluster"
)

// chain is this node's history of maps, with one Link for each map. The envelopes of the maps are in
// the store, or in unsaved until they have been written.
type chain struct {
	store Store

	mu      sync.Mutex // guards links and unsaved; never held during I/O
	links   []Link     // sorted by version
	unsaved map[cluster.Version]Envelope
}

func byVersion(l Link, at cluster.Version) int { return l.At.Compare(at) }

func (c *chain) load(links []Link) {
	c.links = slices.Clone(links)
	slices.SortFunc(c.links, func(a, b Link) int { return a.At.Compare(b.At) })
	c.links = slices.CompactFunc(c.links, func(a, b Link) bool { return a.At == b.At })
	c.unsaved = map[cluster.Version]Envelope{}
}

// add adds a map to the chain in memory; save writes it to the store later. If the chain already has a
// link with the same version and hash, add does nothing.
func (c *chain) add(l Link, env Envelope) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i, ok := slices.BinarySearchFunc(c.links, l.At, byVersion)
	if ok && c.links[i].Hash == l.Hash {
		return
	}
	if ok {
		c.links[i] = l
	} else {
		c.links = slices.Insert(c.links, i, l)
	}
	c.unsaved[l.At] = env
}

// insert adds a map to the chain and immediately writes the map to the store. An existing link of the
// same version is replaced, because its Authority flag may be wrong: a node that skipped versions may
// not have known that this map changed the signing authority.
func (c *chain) insert(l Link, env Envelope) error {
	if err := c.store.SaveLink(l, env); err != nil {
		return fmt.Errorf("save map %s: %w", l.At, err)
	}

	old, known := c.find(l.At)
	c.mu.Lock()
	if i, ok := slices.BinarySearchFunc(c.links, l.At, byVersion); ok {
		c.links[i] = l
	} else {
		c.links = slices.Insert(c.links, i, l)
	}
	delete(c.unsaved, l.At)
	c.mu.Unlock()

	if known && old != l {
		return c.store.DropLink(old)
	}
	return nil
}

// dropKnownMaps returns the given maps without those that are both in the chain and older than the
// given version. The last map is always kept. This saves work when a sender pushes its whole chain,
// because comparing hashes is cheaper than verifying signatures.
func (c *chain) dropKnownMaps(maps []Envelope, held cluster.Version) []Envelope {
	if len(maps) < 2 || len(maps) > MaxChain {
		return maps
	}
	past := map[cluster.Digest]struct{}{}
	for _, l := range c.copyLinks() {
		if held.Newer(l.At) {
			past[l.Hash] = struct{}{}
		}
	}
	last := len(maps) - 1
	rest := slices.DeleteFunc(slices.Clone(maps[:last]), func(e Envelope) bool { _, ok := past[e.Hash()]; return ok })
	return append(rest, maps[last])
}

// save stores the links that are not stored yet, and drops those that need not be kept.
func (c *chain) save() error {
	var errs []error
	for _, l := range c.listUnsaved() {
		c.mu.Lock()
		env := c.unsaved[l.At]
		c.mu.Unlock()
		if err := c.store.SaveLink(l, env); err != nil {
			errs = append(errs, fmt.Errorf("save map %s: %w", l.At, err))
			continue
		}

		c.mu.Lock()
		delete(c.unsaved, l.At)
		c.mu.Unlock()
	}

	for _, l := range c.listSurplus() {
		if err := c.store.DropLink(l); err != nil {
			errs = append(errs, fmt.Errorf("drop map %s: %w", l.At, err))
			continue
		}

		c.mu.Lock()
		c.links = slices.DeleteFunc(c.links, func(o Link) bool { return o == l })
		c.mu.Unlock()
	}

	return errors.Join(errs...)
}

// hasUnsavedSigners reports whether a map that changed the signing authority has not been stored yet.
// Later maps cannot be verified without such a map.
func (c *chain) hasUnsavedSigners() bool {
	return slices.ContainsFunc(c.listUnsaved(), func(l Link) bool { return l.Authority })
}

func (c *chain) listUnsaved() (links []Link) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.links {
		if _, ok := c.unsaved[l.At]; ok {
			links = append(links, l)
		}
	}
	return links
}

// listSurplus returns the stored links that can be deleted. Of the maps that did not change the signing
// authority, only the newest MaxRecent are kept. Maps that did change it are never deleted.
func (c *chain) listSurplus() (links []Link) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.links {
		if !l.Authority {
			links = append(links, l)
		}
	}
	links = links[:max(0, len(links)-MaxRecent)]
	return slices.DeleteFunc(links, func(l Link) bool { _, ok := c.unsaved[l.At]; return ok })
}

func (c *chain) copyLinks() []Link {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.links)
}

// read returns the envelope of the map that l refers to. The second result is false if the envelope is
// missing or damaged.
func (c *chain) read(l Link) (Envelope, bool) {
	c.mu.Lock()
	env, ok := c.unsaved[l.At]
	c.mu.Unlock()
	if ok {
		return env, true
	}
	env, err := c.store.Link(l)
	return env, err == nil && env.Hash() == l.Hash
}

// find returns the link for the given map version, and whether the chain has one.
func (c *chain) find(at cluster.Version) (Link, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i, ok := slices.BinarySearchFunc(c.links, at, byVersion)
	if !ok {
		return Link{}, false
	}
	return c.links[i], true
}

// findNewestVersion returns the newest version that this node ever held.
func (c *chain) findNewestVersion() cluster.Version {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.links) == 0 {
		return cluster.Version{}
	}
	return c.links[len(c.links)-1].At
}

// basisOf returns the keys that had to sign the map with the given version. The keys come from the last
// earlier map that changed the signing authority. The result is nil if the chain lacks that earlier
// map. It is used only to detect forks.
func (c *chain) basisOf(at cluster.Version) *basis {
	links := c.copyLinks()
	for _, l := range slices.Backward(links) {
		if !l.Authority || !at.Newer(l.At) {
			continue
		}

		if env, ok := c.read(l); ok {
			if v, err := Genesis(env, l.Hash); err == nil {
				return &v.own
			}
		}
		return nil
	}

	return nil
}
