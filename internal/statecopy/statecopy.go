// Package statecopy compares the candidates' copies of the cluster's state. A recovery keeps one copy
// and erases the others, so the status, the refusal of gnt-cluster recover and its plan all take their
// advice from here. The package does no I/O.
//
// What another candidate says about its copy is only a claim. It never removes a warning, and no text
// of that candidate is shown.
package statecopy

import (
	"fmt"
	"time"

	"rolekey/cluster"
)

// End says where a raft log ends. It is zero for a candidate without a usable copy.
type End struct {
	Map   cluster.Version `json:"map,omitzero"`    // the newest map that the snapshot and the log yield
	Hash  cluster.Digest  `json:"hash,omitzero"`   // the hash of that map
	Index uint64          `json:"index,omitempty"` // the index of the last entry
}

// IsNewerThan reports whether this log ends in a newer map than the other, or in the same map and is
// longer. Length alone proves nothing, because the log of a reverted disk grows again. Two maps with
// one version and different hashes are a fork, of which neither side is newer.
func (e End) IsNewerThan(other End) bool {
	if e.Map != other.Map {
		return e.Map.Newer(other.Map)
	}
	return !e.Map.IsZero() && e.Hash == other.Hash && e.Index > other.Index
}

// String returns the two numbers by which a person can compare copies.
func (e End) String() string { return fmt.Sprintf("map %s, entry %d", e.Map, e.Index) }

// Peer is what another candidate says about its copy.
type Peer struct {
	Name cluster.Name `json:"name"`
	// End is nil if the candidate does not answer, or if its release does not report it.
	End *End `json:"end,omitempty"`
	// HasLog is true if the candidate answers, and its log is not empty.
	HasLog bool `json:"has_log,omitempty"`
	// CannotStore is true if the candidate reports a fault of its disk.
	CannotStore bool `json:"cannot_store,omitempty"`
}

// Backup describes the last backup that this node has recorded.
type Backup struct {
	Time  time.Time       `json:"time"`
	Map   cluster.Version `json:"map"`
	Index uint64          `json:"index"`
}

// Report is what one candidate knows about all copies.
type Report struct {
	Own End `json:"own"`
	// Changed is the time of the last change on this disk that somebody asked for, or zero if unknown.
	Changed time.Time `json:"changed,omitzero"`
	// IsOutdated is true if this disk is known to be reverted, or lacks the newest map.
	IsOutdated bool `json:"outdated,omitempty"`
	// Backup is zero if this node has recorded none.
	Backup Backup `json:"backup,omitzero"`
	// Peers lists the other candidates, except evicted ones.
	Peers []Peer `json:"peers,omitempty"`
}

// FindPreferred returns the candidate to recover on instead of this one, or nil. That is the candidate
// with the newest of the newer copies. If there is none, it is a candidate that could recover but does not
// say where its log ends; its End is nil.
func (r Report) FindPreferred() *Peer {
	var newest, untold *Peer
	best := r.Own
	for _, p := range r.Peers {
		switch {
		case p.End != nil && p.End.IsNewerThan(best):
			newest = &p
			best = *p.End
		case p.End == nil && p.HasLog && !p.CannotStore && untold == nil:
			untold = &p
		}
	}

	if newest != nil {
		return newest
	}
	return untold
}

// LosesChanges reports whether a recovery from this disk is known to lose later changes.
func (r Report) LosesChanges() bool { return r.IsOutdated || r.isBackupNewer() }

// isBackupNewer needs no hash, because the backup was made from this disk's own history.
func (r Report) isBackupNewer() bool {
	return End{Map: r.Backup.Map, Hash: r.Own.Hash, Index: r.Backup.Index}.IsNewerThan(r.Own)
}
