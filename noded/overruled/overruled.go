// Package overruled finds out whether a recovery overruled what this node held: a newer
// map, of which the recovery did not know. It reports that until local root vouches
// for the map in force, and keeps that map as proof for the master.
package overruled

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/audit"
	"rolekey/rpc"
)

// maxUnlisted bounds what the file lists.
const maxUnlisted = 64

// Config is what a Record needs.
type Config struct {
	File   string
	Keeper Keeper
	Store  candmap.Store // the keeper's
	Audit  *audit.Log
	Log    *zap.Logger
}

// Keeper has the maps of this node: a *candmap.Keeper.
type Keeper interface {
	View() *candmap.View
	Chain() []candmap.Envelope
}

// Record is what a recovery overruled. All methods may be called concurrently.
type Record struct {
	cfg    Config
	before atomic.Pointer[candmap.View] // held when the epoch changed; nil: it is judged

	mu      sync.Mutex     // never held while a file is written
	read    bool           // the file was
	told    *rpc.Overruled // nil: nothing was overruled
	unsaved bool

	proof proofKeeper
}

// New returns the record of a node.
func New(cfg Config) *Record { return &Record{cfg: cfg} }

// Follow notes what is held when a recovery's map comes into force.
func (l *Record) Follow(old, next *candmap.View) {
	if old.Map != nil && next.Map != nil && next.Map.Epoch > old.Map.Epoch {
		l.before.Store(old)
		l.proof.pending.Store(old)
	}
}

// Get returns what this node knew and a recovery did not, or nil.
func (l *Record) Get() *rpc.Overruled {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.read {
		l.read = true
		if _, err := atomicfile.ReadJSON(l.cfg.File, &l.told); err != nil {
			l.cfg.Log.Warn("what a recovery overruled cannot be read", zap.Error(err))
		}
	}
	was, now := l.before.Load(), l.cfg.Keeper.View()
	switch {
	case was == nil:
	case !l.knewMore(was.Map, now):
		l.before.CompareAndSwap(was, nil)
	default:
		l.told = whatItKnew(was, now)
		if now.Complete() { // else it is not known yet who is a member
			l.unsaved = l.before.CompareAndSwap(was, nil)
		}
	}
	return l.told
}

// Save writes down what was overruled since the last look.
func (l *Record) Save() {
	l.SaveProof()
	found := l.Get()
	l.mu.Lock()
	is := l.unsaved
	l.unsaved = false
	l.mu.Unlock()
	if !is || found == nil {
		return
	}
	err := atomicfile.WriteJSON(l.cfg.File, found)
	l.cfg.Audit.Write(audit.Event{Act: audit.MapOverruled, Before: found.Values()}.Of(err))
	l.cfg.Log.Warn("a recovery did not know the newest map of this node", zap.Stringer("knew", found), zap.Error(err))
}

// knewMore reports whether a map is newer than the one that the next epoch went
// on from. The first map of that epoch names it by its hash.
func (l *Record) knewMore(held *candmap.Verified, now *candmap.View) bool {
	var first *candmap.Map
	for _, env := range append(l.cfg.Keeper.Chain(), now.Map.Envelope) {
		next, err := candmap.DecodeMap(env.Payload)
		if err == nil && next.Epoch > held.Epoch {
			first = next
			break
		}
	}
	if first == nil || first.Previous == held.Hash {
		return false
	}
	if saved, err := l.cfg.Store.Load(); err == nil {
		for _, link := range saved.Links {
			if link.Hash == first.Previous {
				return held.At().Newer(link.At) && l.decided(link, held)
			}
		}
	}
	return held.Version >= first.Version // it went on from an older one, or from one that this node never had
}

// decided reports whether anything but the master and the voters has changed since a
// map. The other candidates elect a master without an administrator, for example when
// they are switched on again after a recovery.
func (l *Record) decided(since candmap.Link, held *candmap.Verified) bool {
	env, err := l.cfg.Store.Link(since)
	if err != nil {
		return true
	}
	old, err := candmap.DecodeMap(env.Payload)
	if err != nil {
		return true
	}
	was, werr := decisions(old)
	is, ierr := decisions(held.Map)
	return werr != nil || ierr != nil || !bytes.Equal(was, is)
}

// decisions encodes a map without its position in the chain, the master and the voters.
func decisions(m *candmap.Map) ([]byte, error) {
	c := *m
	c.Epoch = 1
	c.Version = 1
	c.Previous = cluster.Digest{}
	c.Issued = time.Unix(1e9, 0)
	c.Master = cluster.NodeID{}
	c.Candidates = slices.Clone(m.Candidates)
	for i := range c.Candidates {
		c.Candidates[i].Voter = i == 0 // a map has at least one
	}
	return c.Encode()
}

func whatItKnew(old, now *candmap.View) *rpc.Overruled {
	o := &rpc.Overruled{Version: old.At(), Hash: old.Map.Hash, Candidates: []rpc.NodeRef{}, Unlisted: []rpc.NodeRef{}}
	for _, c := range old.Map.Candidates {
		o.Candidates = append(o.Candidates, rpc.NodeRef{UUID: c.UUID, Name: c.Name})
	}
	if old.Roster == nil || now.Roster == nil {
		return o
	}
	for _, n := range now.Roster.Nodes() {
		if old.Roster.Node(n.UUID) == nil && len(o.Unlisted) < maxUnlisted {
			o.Unlisted = append(o.Unlisted, rpc.NodeRef{UUID: n.UUID, Name: n.Name})
		}
	}
	return o
}

// Accept forgets what was overruled if the map in force has this hash: local root
// vouches for it.
func (l *Record) Accept(hash cluster.Digest) {
	if v := l.cfg.Keeper.View(); v.Map == nil || v.Map.Hash != hash {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := atomicfile.Remove(l.cfg.File); err != nil {
		l.cfg.Log.Warn("what a recovery overruled is reported again after a restart", zap.Error(err))
	}
	l.before.Store(nil)
	l.read = true
	l.told = nil
	l.unsaved = false
}
