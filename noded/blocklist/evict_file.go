package blocklist

import (
	"fmt"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/rpc"
)

// evictionsFormat is the format version of File.
const evictionsFormat = 1

// fileContent is the content of File: the candidates that the local administrator has told this node to
// refuse. An eviction is saved there before it takes effect.
type fileContent struct {
	Format  int            `json:"format"`
	Cluster cluster.UUID   `json:"cluster"`
	Evicted []rpc.Eviction `json:"evicted"`
}

// EvictionsFile is the name of the file in the node directory that stores the evictions. Its format is described
// in noded/identity/README.rst.
const EvictionsFile = "evicted.json"

// OpenEvictions loads the saved evictions, if there are any. An unreadable file is an error, because ignoring it
// would silently readmit the evicted nodes.
func OpenEvictions(cfg EvictionsConfig) (*Evictions, error) {
	e := &Evictions{cfg: cfg, path: filepath.Join(cfg.Dir, EvictionsFile), saved: true}
	e.held.Store(new([]rpc.Eviction))

	var f fileContent
	ok, err := atomicfile.ReadFormat(e.path, evictionsFormat, &f)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read evictions: %w", err)
	case !ok:
		return e, nil
	case f.Format != evictionsFormat:
		return nil, fmt.Errorf("read evictions: %s has format %d, want %d", e.path, f.Format, evictionsFormat)
	case f.Cluster != cfg.Self.Cluster: // ignore a file left over from another cluster
		return e, nil
	}

	e.held.Store(&f.Evicted)
	return e, nil
}

// List returns the current evictions. The caller must not modify the slice.
func (e *Evictions) List() []rpc.Eviction { return *e.held.Load() }

// Has reports whether the node is evicted.
func (e *Evictions) Has(id cluster.NodeID) bool {
	return slices.ContainsFunc(e.List(), func(x rpc.Eviction) bool { return x.Node == id })
}

// add saves the eviction x to disk and then puts it into effect. changed is false if the node was
// already evicted.
func (e *Evictions) add(x rpc.Eviction) (changed bool, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.Has(x.Node) {
		return false, e.save(e.List())
	}
	next := append(slices.Clone(e.List()), x)
	if err := e.write(next); err != nil {
		return false, err
	}
	e.held.Store(&next)
	return true, nil
}

// remove ends the eviction of node id.
func (e *Evictions) remove(id cluster.NodeID) (changed bool, err error) {
	return e.keep(func(x rpc.Eviction) bool { return x.Node != id })
}

// Follow drops obsolete evictions. An eviction is obsolete if v's map shows that the evicted node has
// lost the candidate role or has been re-added.
func (e *Evictions) Follow(v *candmap.View) {
	if v.Map == nil {
		return
	}

	changed, err := e.keep(func(x rpc.Eviction) bool {
		c := v.Map.Candidate(x.Node)
		return c != nil && c.Incarnation <= x.Incarnation
	})
	if changed {
		e.cfg.Log.Info("an eviction has ended: the map no longer has that candidate", zap.Stringer("version", v.At()))
	}
	if err != nil {
		e.cfg.Log.Warn("the end of an eviction is not on disk yet", zap.Error(err))
	}
}

// keep drops every eviction for which the given function returns false. The change takes effect even if
// it cannot be saved; a later call retries the write.
func (e *Evictions) keep(of func(rpc.Eviction) bool) (changed bool, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	next := slices.DeleteFunc(slices.Clone(e.List()), func(x rpc.Eviction) bool { return !of(x) })
	if len(next) != len(e.List()) {
		changed = true
		e.saved = false
		e.held.Store(&next)
	}
	return changed, e.save(next)
}

// Rewrite writes the current evictions to File, which may be damaged or missing.
func (e *Evictions) Rewrite() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.write(e.List())
}

func (e *Evictions) save(list []rpc.Eviction) error {
	if e.saved {
		return nil
	}
	return e.write(list)
}

func (e *Evictions) write(list []rpc.Eviction) error {
	err := atomicfile.WriteJSON(e.path, fileContent{Format: evictionsFormat, Cluster: e.cfg.Self.Cluster, Evicted: list})
	e.saved = err == nil
	return err
}
