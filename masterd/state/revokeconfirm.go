package state

import (
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/remaining"
)

// MaxExceptions is the largest number of keys in Clearance.Except.
const MaxExceptions = 64

// maxEntryID is the longest ID of an entry of the remaining access.
const maxEntryID = 64

// Clearance says which revocations a node has completed: it refuses the keys, and has reported
// no other line, connection or process of theirs.
type Clearance struct {
	Version cluster.Version `json:"version,omitzero"` // those of this map and of earlier ones
	Time    time.Time       `json:"time,omitzero"`    // of the scheduled ones, those that ended by this time
	Except  []string        `json:"except,omitempty"` // fingerprints
}

// Covers reports whether the revocation of a key is among those that are complete.
func (c Clearance) Covers(k *RevokedKey) bool {
	return !k.Version.Newer(c.Version) && !k.Ends.After(c.Time) && !slices.Contains(c.Except, k.Fingerprint)
}

// ClearedNodes are nodes with the same Clearance.
type ClearedNodes struct {
	Clearance
	Nodes []cluster.NodeID `json:"nodes,omitempty"` // empty: all others, also those that join later
}

// FindClearance returns what a node is known to have completed.
func (r *Revocations) FindClearance(node cluster.NodeID) (others Clearance) {
	for _, g := range r.Cleared {
		if slices.Contains(g.Nodes, node) {
			return g.Clearance
		}
		if len(g.Nodes) == 0 {
			others = g.Clearance
		}
	}
	return others
}

func (r *Revocations) isClearedEverywhere(k *RevokedKey) bool {
	return len(r.Cleared) > 0 && !slices.ContainsFunc(r.Cleared, func(g ClearedNodes) bool { return !g.Covers(k) })
}

// limitClearances withdraws what nodes have confirmed about ends that only a wrong clock had reached.
// They accept those keys again.
func (d *draft) limitClearances() {
	r := &d.Revocations
	for i, g := range r.Cleared {
		if d.isMisdated(g.Time, d.now) {
			r.Cleared = slices.Clone(r.Cleared)
			r.Cleared[i].Time = d.now
		}
	}
}

// RevocationsConfirm stores what the nodes have confirmed to the master, so that the next master
// need not doubt old revocations on a node that does not answer.
type RevocationsConfirm struct {
	Cleared []ClearedNodes `json:"cleared,omitempty"` // replaces the list, unless it is empty
	Locked  []Disk         `json:"locked,omitempty"`  // disks with the generation that they have reached
	Erased  []Disk         `json:"erased,omitempty"`  // disks of former candidates that hold no keys
	// RootKeys replaces the records of these machines.
	RootKeys map[cluster.NodeID]remaining.RootKeys `json:"root_keys,omitempty"`
	// Sightings replaces the records of these machines. An empty list deletes one.
	Sightings map[cluster.NodeID][]remaining.Sighting `json:"sightings,omitempty"`
	// Secrets has the nodes whose units have stopped using a replaced secret.
	Secrets []remaining.SecretUse `json:"secrets,omitempty"`
}

func (c *RevocationsConfirm) level() int {
	if len(c.Secrets) > 0 {
		return remaining.LevelReplacedSecrets
	}
	if len(c.Sightings) > 0 {
		return remaining.LevelSightings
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
	r.replaceSightings(c.Sightings)
	d.endSecretUses(c.Secrets)
	return d.storeRootKeys(c.RootKeys)
}

// storeRootKeys replaces records, and drops those of machines that are neither members nor have a tombstone.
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
		d.Revocations.RootKeys = nil // as after decoding
	}
	d.Removed = d.trimTombstones(d.Removed)
	return nil
}

// RemainingDismiss takes entries off the list of remaining access. An entry's ID depends on its
// revocation, so a later revocation is listed again.
type RemainingDismiss struct {
	IDs []string `json:"ids"`
	// Entries describe them for the audit log. They are not replicated.
	Entries []string `json:"-"`
}

func (c *RemainingDismiss) level() int { return LevelVerbatim }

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
	keepNewest(&d.Revocations.Dismissed, maxDismissals) // such an entry is listed again
	return nil
}
