package candmap

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"rolekey/cluster"
)

// chain lists the earlier maps as links. Their envelopes are in the store, or in memory
// until they are saved.
type chain struct {
	store Store

	mu      sync.Mutex // never held during I/O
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

// add records a link; save stores it later. A link that exists already stays as it is.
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

// insert stores a link at once. It replaces one of the same version: a node that skipped maps may
// not have seen that this one changed the authority.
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

// dropKnownMaps removes the maps that this node held before, except for the last map of the
// list. A sender may push its whole chain, and comparing hashes is cheaper than verifying
// signatures.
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

// hasUnsavedAuthority reports whether a map that changed the authority is not stored yet. Later
// maps cannot be verified without it.
func (c *chain) hasUnsavedAuthority() bool {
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

// listSurplus returns the oldest stored links beyond MaxRecent. It leaves out those that
// changed the authority.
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

// copyLinks returns a copy of the links.
func (c *chain) copyLinks() []Link {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.links)
}

// read returns the envelope of a link; ok is false if it is missing or damaged.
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

// find returns the link of a version.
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

// basisOf returns the authority that permitted the map of a version, or nil if the chain
// does not contain it. It serves only to recognise forks.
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
