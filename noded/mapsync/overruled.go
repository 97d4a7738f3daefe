package mapsync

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
	"rolekey/internal/report/audit"
	"rolekey/rpc"
)

// The code in overruled*.go detects when a cluster recovery has overruled this node's map. A recovery
// may continue from an older map than the one that this node holds. The node's map is then called
// overruled, and the revocations in that map may have been undone. This code reports this problem
// until the local administrator confirms the map in force. It also keeps the overruled map as proof for
// the master.

// maxUnlisted is the maximum number of nodes in rpc.Overruled.Unlisted.
const maxUnlisted = 64

// OverruledConfig holds the settings and dependencies of a Record.
type OverruledConfig struct {
	File   string
	Keeper OverruledMaps
	Store  candmap.Store // the store that Keeper uses
	Audit  *audit.Log
	Log    *zap.Logger
}

// OverruledMaps provides this node's verified maps. *candmap.Keeper implements it.
type OverruledMaps interface {
	View() *candmap.View
	Chain() []candmap.Envelope
}

// OverruledRecord tracks whether a cluster recovery has overruled this node's map, that is, continued from an
// older one. All methods may be called concurrently.
type OverruledRecord struct {
	cfg    OverruledConfig
	before atomic.Pointer[candmap.View] // view held just before a recovery; nil once Get has evaluated it

	mu           sync.Mutex     // never held while a file is written
	read         bool           // true once cfg.File has been read
	overruledMap *rpc.Overruled // summary of the map that a recovery overruled, or nil
	unsaved      bool

	proof proofKeeper
}

// NewOverruledRecord returns a Record for this node. It reads cfg.File on first use.
func NewOverruledRecord(cfg OverruledConfig) *OverruledRecord { return &OverruledRecord{cfg: cfg} }

// Follow is called with the previous and the new view (map and roster) after each change. If the new
// map has a higher epoch, it comes from a cluster recovery. Follow then keeps the previous view, to
// check later whether the recovery continued from an older map than this node had.
func (l *OverruledRecord) Follow(old, next *candmap.View) {
	if old.Map != nil && next.Map != nil && next.Map.Epoch > old.Map.Epoch {
		l.before.Store(old)
		l.proof.pending.Store(old)
	}
}

// Get returns a summary of this node's overruled map, or nil if there is none. A map is overruled if a
// cluster recovery continued from an older map.
func (l *OverruledRecord) Get() *rpc.Overruled {
	l.mu.Lock()
	defer l.mu.Unlock()

	if !l.read {
		l.read = true
		if _, err := atomicfile.ReadJSON(l.cfg.File, &l.overruledMap); err != nil {
			l.cfg.Log.Warn("what a recovery overruled cannot be read", zap.Error(err))
		}
	}

	was, now := l.before.Load(), l.cfg.Keeper.View()
	switch {
	case was == nil:
	case !l.wasOverruled(was.Map, now):
		l.before.CompareAndSwap(was, nil)
	default:
		l.overruledMap = describeOverruled(was, now)
		// The result is final only once the new roster is complete. Until then, the members of the
		// recovered cluster are unknown.
		if now.Complete() {
			l.unsaved = l.before.CompareAndSwap(was, nil)
		}
	}

	return l.overruledMap
}

// Save stores the proof and the summary of a map that a recovery has overruled since the last call, and
// reports the event in the audit log.
func (l *OverruledRecord) Save() {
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

// wasOverruled reports whether this node's earlier map (the argument "held") is newer than the map from
// which a cluster recovery continued. The first map of the next epoch identifies that starting point by
// its hash. If the starting point is stored on this node, the two maps must also differ in more than
// the master and the voters.
func (l *OverruledRecord) wasOverruled(held *candmap.Verified, now *candmap.View) bool {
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
				return held.At().Newer(link.At) && l.hasAdminChanges(link, held)
			}
		}
	}

	// The map from which the recovery continued is not stored here, because it is too old or this node
	// never had it. Compare version numbers instead.
	return held.Version >= first.Version
}

// hasAdminChanges reports whether the two given maps differ in more than the master and the voters. The
// first map is read from the store. The master and the voters are ignored because they change without
// an administrator, for example when the other candidates are switched on again after a recovery and
// elect a master. hasAdminChanges returns true on any error.
func (l *OverruledRecord) hasAdminChanges(since candmap.Link, held *candmap.Verified) bool {
	env, err := l.cfg.Store.Link(since)
	if err != nil {
		return true
	}
	old, err := candmap.DecodeMap(env.Payload)
	if err != nil {
		return true
	}
	was, werr := encodeForComparison(old)
	is, ierr := encodeForComparison(held.Map)
	return werr != nil || ierr != nil || !bytes.Equal(was, is)
}

// encodeForComparison encodes m for comparison with another map. It replaces the version, predecessor, issue
// time, master and voter flags with fixed values.
func encodeForComparison(m *candmap.Map) ([]byte, error) {
	c := *m
	c.Epoch = 1
	c.Version = 1
	c.Previous = cluster.Digest{}
	c.Issued = time.Unix(1e9, 0)
	c.Master = cluster.NodeID{}
	c.Candidates = slices.Clone(m.Candidates)
	for i := range c.Candidates {
		c.Candidates[i].Voter = i == 0 // a valid map needs at least one voter
	}
	return c.Encode()
}

func describeOverruled(old, now *candmap.View) *rpc.Overruled {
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

// Accept clears the report of an overruled map if hash, which the local administrator has confirmed, is
// the hash of the map in force.
func (l *OverruledRecord) Accept(hash cluster.Digest) {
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
	l.overruledMap = nil
	l.unsaved = false
}
