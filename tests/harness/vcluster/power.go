package vcluster

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rolekey/internal/atomicfile"
)

// writeback is the time after which the kernel has written a file by itself.
const writeback = 30 * time.Second

// pageCache records the files of a node that are written and not synced. Deletions and raft's
// database count as synced at once.
type pageCache struct {
	mu    sync.Mutex
	dirty map[string]dirtyFile // by the path below the root
	cuts  int                  // the number of power failures so far

	mapDelay atomic.Int64 // the duration of each write of the current map
}

type dirtyFile struct {
	since  time.Time
	before []byte // what the disk has; nil: nothing
}

// pageCaches has the *pageCache of each root folder in use.
var pageCaches sync.Map

func init() { atomicfile.Observer = noteWrite }

func noteWrite(path string, synced bool) {
	for root := path; root != filepath.Dir(root); root = filepath.Dir(root) {
		if found, ok := pageCaches.Load(root); ok {
			found.(*pageCache).noteWrite(root, strings.TrimPrefix(path, root), synced)
			return
		}
	}
}

func (p *pageCache) noteWrite(root, name string, synced bool) {
	if strings.HasSuffix(name, "/map/current.json") {
		time.Sleep(time.Duration(p.mapDelay.Load())) // why-sleep: a slow disk, in virtual time
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if synced {
		delete(p.dirty, name)
	} else if time.Since(p.dirty[name].since) > writeback {
		before, _ := os.ReadFile(root + name) // it may not exist
		p.dirty[name] = dirtyFile{time.Now(), before}
	}
}

// takeDirty returns the files that are not synced, and forgets them.
func (p *pageCache) takeDirty() (dirty map[string]dirtyFile) {
	p.mu.Lock()
	defer p.mu.Unlock()
	dirty, p.dirty = p.dirty, map[string]dirtyFile{}
	return dirty
}

// loseUnsynced damages the files that were not synced. New files become empty. Replaced files either get
// their earlier content, or become empty, as on XFS after a commit of its journal. The two outcomes
// alternate from node to node, and from one power failure to the next.
func (n *Node) loseUnsynced() {
	n.cache.cuts++
	emptiesReplaced := (slices.Index(n.c.Nodes, n)+n.cache.cuts)%2 == 1

	n.c.must(n.small.prepared(func() error {
		for name, f := range n.cache.takeDirty() {
			if emptiesReplaced {
				f.before = nil
			}
			if path := n.at.Root + name; time.Since(f.since) <= writeback && atomicfile.Exists(path) {
				n.c.must(overwriteFile(path, f.before))
			}
		}
		return nil
	}))
}

// overwriteFile replaces the content of a file, even of one that is read-only.
func overwriteFile(path string, content []byte) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return errors.Join(os.Chmod(path, 0o600), os.WriteFile(path, content, 0o600), os.Chmod(path, info.Mode()))
}

// SyncDisks has the effect of sync(1) on all nodes.
func (c *Cluster) SyncDisks() {
	c.awaitIdle()
	for _, n := range c.Nodes {
		n.cache.takeDirty()
	}
}

// CutPower ends the nodes at the same moment. They lose their memory and what they have not synced.
func (c *Cluster) CutPower(nodes ...*Node) {
	c.t.Helper()
	c.crashNodes(nodes...)
	for _, n := range nodes {
		n.loseMemory()
		n.loseUnsynced()
	}
}
