package state

import (
	"maps"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// MaxExceptions is the largest number of keys in CompletedRevocations.Except.
const MaxExceptions = 64

// maxEntryID is the maximum length of the ID of an entry in the list of remaining access.
const maxEntryID = 64

// CompletedRevocations records which revocations a node has completed. A revocation is complete if the node
// refuses the key, and has reported no other authorized_keys line, connection or process that belongs
// to the key.
type CompletedRevocations struct {
	Version cluster.Version `json:"version,omitzero"` // covers the revocations in this map and in earlier ones
	Time    time.Time       `json:"time,omitzero"`    // covers keys with an expiry date only if they expired by this time
	Except  []string        `json:"except,omitempty"` // fingerprints of keys whose revocation is not complete
}

// Covers reports whether c records the revocation of k as complete.
func (c CompletedRevocations) Covers(k *RevokedKey) bool {
	return !k.Version.Newer(c.Version) && !k.ScheduledExpiry.After(c.Time) && !slices.Contains(c.Except, k.Fingerprint)
}

// ClearedNodes is a group of nodes that have completed the same revocations.
type ClearedNodes struct {
	CompletedRevocations
	Nodes []cluster.NodeID `json:"nodes,omitempty"` // empty means all nodes in no other group, including future ones
}

// FindCompletedRevocations returns the record of which revocations node is known to have completed.
func (r *Revocations) FindCompletedRevocations(node cluster.NodeID) (others CompletedRevocations) {
	for _, g := range r.Cleared {
		if slices.Contains(g.Nodes, node) {
			return g.CompletedRevocations
		}
		if len(g.Nodes) == 0 {
			others = g.CompletedRevocations
		}
	}
	return others
}

func (r *Revocations) isClearedEverywhere(k *RevokedKey) bool {
	return len(r.Cleared) > 0 && !slices.ContainsFunc(r.Cleared, func(g ClearedNodes) bool { return !g.Covers(k) })
}

// limitCompletions repairs the nodes' confirmations of revocations after a clock has been far ahead. By
// such a clock, keys expire too early, and nodes confirm that they refuse these keys. Once the clock is
// corrected, the nodes accept the keys again. So any CompletedRevocations.Time that is far in the future
// is reset to the current time, which withdraws these confirmations.
func (d *draft) limitCompletions() {
	r := &d.Revocations
	for i, g := range r.Cleared {
		if d.isMisdated(g.Time, d.now) {
			r.Cleared = slices.Clone(r.Cleared)
			r.Cleared[i].Time = d.now
		}
	}
}

// RevocationsConfirm stores which revocations the nodes have confirmed to the master, so that the next
// master can treat them as complete even on a node that does not answer.
type RevocationsConfirm struct {
	Cleared []ClearedNodes `json:"cleared,omitempty"` // replaces Revocations.Cleared, unless empty
	Locked  []Disk         `json:"locked,omitempty"`  // disks, each with the lock generation that it has reached
	Erased  []Disk         `json:"erased,omitempty"`  // disks of former candidates that hold no keys

	// RootKeys replaces the recorded SSH keys of the root account for each machine that it contains.
	RootKeys map[cluster.NodeID]remaining.RootKeys `json:"root_keys,omitempty"`

	// ReportedAccess replaces the recorded reports of remaining access for each machine that it contains. An
	// empty list deletes the machine's record.
	ReportedAccess map[cluster.NodeID][]remaining.ReportedAccess `json:"sightings,omitempty"`

	// Secrets lists the nodes on which a systemd unit has stopped using the old value of a secret.
	Secrets []remaining.SecretUse `json:"secrets,omitempty"`

	// Uses adds to the record of logins with revoked keys.
	Uses []NewUses `json:"uses,omitempty"`
}

func (c *RevocationsConfirm) level() int {
	if len(c.Uses) > 0 {
		return remaining.LevelUses
	}
	if len(c.Secrets) > 0 {
		return remaining.LevelReplacedSecrets
	}
	if len(c.ReportedAccess) > 0 {
		return remaining.LevelReportedAccess
	}
	if len(c.RootKeys) > 0 {
		return remaining.LevelMachines
	}
	return LevelVerbatim
}

func (c *RevocationsConfirm) apply(d *draft) error {
	if slices.ContainsFunc(c.Cleared, func(g ClearedNodes) bool { return len(g.Except) > MaxExceptions }) {
		return badFormat("confirm revocations: more than %d exceptions", MaxExceptions)
	}

	r := &d.Revocations
	if len(c.Cleared) > 0 {
		r.Cleared = c.Cleared
	}

	r.Disks = selectRecords(r.Disks, func(k Disk) bool {
		return k.Left.IsZero() || !slices.ContainsFunc(c.Erased, func(e Disk) bool { return e.Node == k.Node && e.Left == k.Left })
	})
	for _, l := range c.Locked {
		if i := slices.IndexFunc(r.Disks, func(k Disk) bool { return k.Node == l.Node }); i >= 0 {
			r.Disks[i].Generation = max(r.Disks[i].Generation, min(l.Generation, d.Lock.Generation))
		}
	}

	r.replaceReportedAccess(c.ReportedAccess)
	d.addUses(c.Uses)
	d.endSecretUses(c.Secrets)
	return d.storeRootKeys(c.RootKeys)
}

// storeRootKeys merges the given SSH keys of machines' root accounts into Revocations.RootKeys. It
// keeps only the entries of current nodes, and of removed nodes that still have a Tombstone.
func (d *draft) storeRootKeys(proved map[cluster.NodeID]remaining.RootKeys) error {
	if len(proved) == 0 {
		return nil
	}

	all := map[cluster.NodeID]remaining.RootKeys{}
	maps.Copy(all, d.Revocations.RootKeys)
	maps.Copy(all, proved)

	for id, keys := range all {
		if len(keys.Files) > remaining.MaxRootKeys {
			return badFormat("a machine has more than %d keys of root", remaining.MaxRootKeys)
		}
		if d.Nodes[id] != nil {
			continue
		}
		if _, isRemoved := d.WasRemoved(id); !isRemoved {
			delete(all, id)
		}
	}

	d.Revocations.RootKeys = all
	if len(all) == 0 {
		d.Revocations.RootKeys = nil // use nil, which is what decoding a snapshot yields
	}
	d.Removed = d.trimTombstones(d.Removed)
	return nil
}

// RemainingDismiss takes entries off the list of remaining access. An entry's ID is specific to one
// revocation, so if the same access is revoked again later, it is listed again.
type RemainingDismiss struct {
	IDs []string `json:"ids"`

	// Entries describes for the audit log what each of the IDs stands for, and may be shorter than IDs. It is
	// replicated from feature level LevelHistory on.
	Entries []string `json:"entries,omitempty"`
}

func (c *RemainingDismiss) level() int {
	if len(c.Entries) > 0 {
		return LevelHistory
	}
	return LevelVerbatim
}

// fitEntries returns c with the descriptions that a command for s can carry. It leaves out those for which the
// command has no room, so that no dismissal is refused because of them.
func (c RemainingDismiss) fitEntries(s *State) RemainingDismiss {
	out := RemainingDismiss{IDs: c.IDs}
	if s.FeatureLevel < LevelHistory {
		return out
	}

	const headRoom = 16 << 10 // for the other members of the command
	ids, _ := marshal(c.IDs)  // strings can always be encoded
	room := MaxCommand - headRoom - len(ids)
	for _, text := range c.Entries {
		text = strings.ToValidUTF8(text, "")
		encoded, _ := marshal(text)
		room -= len(encoded) + len(",")
		if room < 0 {
			break
		}
		out.Entries = append(out.Entries, text)
	}
	return out
}

func (c *RemainingDismiss) apply(d *draft) error {
	if len(c.IDs) == 0 || len(c.IDs) > maxDismissals || slices.ContainsFunc(c.IDs, func(id string) bool { return id == "" || len(id) > maxEntryID }) {
		return badFormat("dismiss: want 1 to %d IDs of 1 to %d bytes", maxDismissals, maxEntryID)
	}
	ids := slices.Compact(slices.Sorted(slices.Values(c.IDs)))
	earlier := selectRecords(d.Revocations.Dismissed, func(id string) bool {
		_, again := slices.BinarySearch(ids, id)
		return !again
	})
	d.Revocations.Dismissed = append(earlier, ids...)
	keepNewest(&d.Revocations.Dismissed, maxDismissals) // an entry whose ID is dropped here reappears in the list
	d.dropDismissedUses(ids)
	return nil
}
