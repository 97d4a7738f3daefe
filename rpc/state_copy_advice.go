package rpc

import (
	"fmt"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
)

// NoMasterRunbook is the section of the manual with the full procedure for a cluster that has no master left.
const NoMasterRunbook = "docs/runbooks.rst#if-no-master-is-left"

// Refuse is for a node whose disk was reverted to an older state. It returns an error that refuses a
// recovery on this node, because another candidate may have a better copy of the cluster state. It
// returns nil if FindPreferred finds no such candidate.
func (r StateCopyReport) Refuse() error {
	p := r.FindPreferred()
	if p == nil {
		return nil
	}
	return cluster.Errorf(cluster.CodeConflict, "this node's disk is outdated, and %s, which a recovery here would erase", r.describeClaim(p)).
		WithHint("%s", r.adviseRecoveryOn(p))
}

// Advise returns recovery instructions for the administrator, for use when the cluster has no master
// and this candidate's disk is damaged or was reverted to an older state.
func (r StateCopyReport) Advise() string {
	var steps []string
	switch p := r.FindPreferred(); {
	case p != nil:
		steps = append(steps, r.describeClaim(p), r.adviseRecoveryOn(p))
	case !r.Own.Map.IsZero():
		steps = append(steps, "run gnt-cluster recover on this node, whose log ends in "+r.Own.String())
		steps = append(steps, r.ListDoubts()...)
	case len(r.listUncompared()) > 0:
		steps = append(steps, "this copy is unusable, so start "+strings.Join(r.listUncompared(), ", ")+
			" (unlock each only "+finding.IfNotStolen+"), and recover where the copy is intact, if you trust that candidate")
	default:
		steps = append(steps, "no candidate has a usable copy")
	}

	return strings.Join(append(steps, r.AdviseBackup()), "; ")
}

// DescribeOwn returns a sentence that states how recent this node's copy of the cluster state is, so
// that the administrator can compare it with other candidates' copies.
func (r StateCopyReport) DescribeOwn() string {
	return fmt.Sprintf("This node's log ends in %s, and its last known change was at %s.", r.Own, formatTime(r.Changed))
}

func (r StateCopyReport) describeClaim(p *StateCopyPeer) string {
	switch {
	case r.Own.Map.IsZero():
		return fmt.Sprintf("%s claims to have a copy", p.Name)
	case p.End == nil:
		return fmt.Sprintf("%s also has a copy, of unknown age", p.Name)
	}
	return fmt.Sprintf("%s claims newer state (%s; this disk: %s)", p.Name, p.End, r.Own)
}

func (r StateCopyReport) adviseRecoveryOn(p *StateCopyPeer) string {
	text := fmt.Sprintf("take the recovery key to %s only if you trust it, and run gnt-cluster recover there", p.Name)
	if p.CannotStore {
		text += " after freeing or repairing its disk, or else make a backup there and restore that"
	}
	if r.Own.Map.IsZero() {
		return text
	}

	text += fmt.Sprintf("; otherwise run gnt-cluster evict %s here, recover here, and keep that machine off until you have removed it", p.Name)
	if p.End == nil {
		text += "; also evict it and recover here if it was reverted to an earlier snapshot than this node, " +
			"has been off since before this node's snapshot, or has lost its raft.db"
	}
	return text
}

// listUncompared returns the names of the candidates that have not reported the last position of their
// raft log.
func (r StateCopyReport) listUncompared() (names []string) {
	for _, p := range r.Peers {
		if p.End == nil {
			names = append(names, string(p.Name))
		}
	}
	return names
}

// ListDoubts returns warnings about candidates whose copy of the cluster state may be better than this
// node's, although the reported log positions do not show a better copy. Each warning explains how to
// compare the copies. The warnings do not recommend a node, so that two candidates never refer the
// administrator to each other.
func (r StateCopyReport) ListDoubts() (doubts []string) {
	if names := r.listUncompared(); len(names) > 0 {
		doubts = append(doubts, strings.Join(names, ", ")+" could not be compared: if such a candidate is neither lost nor distrusted, "+
			"first start it, unlock it "+finding.IfNotStolen+", run gnt-cluster recover --dry-run there, "+
			"and choose the log with the highest map, and then the highest entry")
	}

	for _, p := range r.Peers {
		if r.IsOutdated && p.End != nil && p.End.Map == r.Own.Map {
			doubts = append(doubts, fmt.Sprintf("%s has the same map version, and a reverted log grows without changes: "+
				"first run gnt-cluster recover --dry-run there, and compare the times of the last known change", p.Name))
		}
	}
	return doubts
}

// AdviseBackup returns advice to restore a newer backup as an alternative to a recovery. The text
// includes the times of this disk's last change and last backup, if they are known.
func (r StateCopyReport) AdviseBackup() string {
	const advice = "if you have a backup that is newer than every usable copy, restore that instead"

	var facts []string
	if !r.Changed.IsZero() {
		facts = append(facts, "last known change on this disk: "+formatTime(r.Changed))
	}
	switch recorded := "last backup recorded here: " + formatTime(r.Backup.Time); {
	case r.Backup.Time.IsZero():
		facts = append(facts, "this disk has recorded no backup, but one may exist")
	case r.Own.Map.IsZero():
		facts = append(facts, recorded)
	case r.isBackupNewer():
		facts = append(facts, recorded+", which is newer than this disk")
	default:
		// A newer backup may exist, because reverting the disk also reverts its record of the last
		// backup.
		facts = append(facts, recorded+", but a later one may exist")
	}

	return fmt.Sprintf("%s (%s); the noded leave before a restore erases this copy, so follow %s", advice, strings.Join(facts, "; "), NoMasterRunbook)
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }
