package rpc

import (
	"fmt"
	"time"

	"rolekey/cluster"
)

// The code in state_copy*.go compares the master candidates' copies of the cluster state, and advises
// which one to recover from. A recovery keeps one copy and erases the others, so the advice must be
// consistent: the status output, and both the refusal and the plan of "gnt-cluster recover", take it
// from this code. It does no I/O.
//
// What another candidate reports about its copy is an unverified claim. Such a claim never suppresses a
// warning, and no text supplied by that candidate is shown.

// StateCopyEnd describes the last position of a candidate's raft log. It is zero if the candidate has no usable
// copy of the cluster state.
type StateCopyEnd struct {
	Map   cluster.Version `json:"map,omitzero"`    // version of the newest candidate map in the snapshot and log
	Hash  cluster.Digest  `json:"hash,omitzero"`   // hash of the newest candidate map
	Index uint64          `json:"index,omitempty"` // index of the last log entry
}

// IsNewerThan reports whether e has a newer map than the other log, or the same map and a higher log
// index. The index alone proves nothing, because the log keeps growing after a disk is reverted to an
// old snapshot. If the maps have the same version but different hashes, the logs have forked and
// neither is newer.
func (e StateCopyEnd) IsNewerThan(other StateCopyEnd) bool {
	if e.Map != other.Map {
		return e.Map.Newer(other.Map)
	}
	return !e.Map.IsZero() && e.Hash == other.Hash && e.Index > other.Index
}

// String returns the map version and the log index, by which an administrator can compare copies of the
// cluster state.
func (e StateCopyEnd) String() string { return fmt.Sprintf("map %s, entry %d", e.Map, e.Index) }

// StateCopyPeer holds what another master candidate reports about its copy of the cluster state.
type StateCopyPeer struct {
	Name cluster.Name `json:"name"`

	// End is the last position of the candidate's raft log. It is nil if the candidate does not answer,
	// or fails to report the position.
	End *StateCopyEnd `json:"end,omitempty"`

	// HasLog is true if the candidate answers, and its log is not empty.
	HasLog bool `json:"has_log,omitempty"`

	// CannotStore is true if the candidate reports a fault of its disk.
	CannotStore bool `json:"cannot_store,omitempty"`
}

// StateCopyBackup describes the last backup that this node has recorded.
type StateCopyBackup struct {
	Time  time.Time       `json:"time"`
	Map   cluster.Version `json:"map"`
	Index uint64          `json:"index"`
}

// StateCopyReport holds what one master candidate knows about its own copy of the cluster state and about the
// other candidates' copies.
type StateCopyReport struct {
	Own StateCopyEnd `json:"own"`

	// Changed is the time of the last user-requested change in this node's copy of the state, or zero
	// if it is unknown.
	Changed time.Time `json:"changed,omitzero"`

	// IsOutdated is true if this node's disk is known to have been reverted to an older state, or lacks
	// the newest map.
	IsOutdated bool `json:"outdated,omitempty"`

	// Backup is the last backup that this node has recorded, or zero if there is none.
	Backup StateCopyBackup `json:"backup,omitzero"`

	// Peers lists the other candidates, except evicted ones.
	Peers []StateCopyPeer `json:"peers,omitempty"`
}

// FindPreferred returns the candidate on which a recovery should run instead of this node, or nil if
// there is none. It picks the candidate with the newest copy of the state, if that is newer than this
// node's. Otherwise it picks a candidate that could run a recovery but has not reported its log
// position. The field End of such a Peer is nil.
func (r StateCopyReport) FindPreferred() *StateCopyPeer {
	var newest, untold *StateCopyPeer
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
func (r StateCopyReport) LosesChanges() bool { return r.IsOutdated || r.isBackupNewer() }

// isBackupNewer reports whether the last recorded backup is newer than this node's raft log. The map
// hashes are assumed to match, because the backup was made from this disk's own history.
func (r StateCopyReport) isBackupNewer() bool {
	return StateCopyEnd{Map: r.Backup.Map, Hash: r.Own.Hash, Index: r.Backup.Index}.IsNewerThan(r.Own)
}
