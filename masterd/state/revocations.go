package state

import (
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/internal/times"
)

// Limits of Revocations. A revocation is never refused: at a limit, the oldest record goes.
const (
	maxPersonKeys    = 50000
	maxNodeKeys      = 4096
	maxRecipients    = 4096
	maxMachines      = 1024
	maxDisks         = MaxNodes
	maxLostGrants    = 2 * MaxNodes
	maxDismissals    = 4 * MaxNodes
	maxEarlierLeases = 16
)

// Revocations records which credentials the cluster has taken away, and what the nodes have
// confirmed. It is derived from the difference between two states, so no command can bypass it.
// All lists have the oldest record first, and are replaced, never modified.
type Revocations struct {
	Keys       []RevokedKey       `json:"keys,omitempty"`
	Partial    []RevokedKey       `json:"partial,omitempty"`  // keys that were taken from some nodes only
	Nodes      NodeTable          `json:"nodes,omitempty"`    // for the bitmaps; empty until a map has a scope
	Narrowed   []NarrowedPerson   `json:"narrowed,omitempty"` // in the order of the map
	Recipients []RevokedRecipient `json:"recipients,omitempty"`
	Grants     []LostGrant        `json:"grants,omitempty"`
	Machines   []RemovedMachine   `json:"machines,omitempty"`
	Disks      []Disk             `json:"disks,omitempty"`
	Leases     []EarlierLease     `json:"leases,omitempty"`
	Cleared    []ClearedNodes     `json:"cleared,omitempty"`
	Dismissed  []string           `json:"dismissed,omitempty"` // IDs of entries of the remaining access
	// Forgotten counts the records that were dropped at a limit although they could still matter.
	Forgotten int `json:"forgotten,omitempty"`
	// RootKeys has the default SSH keys of members and of removed nodes, from feature level 10 on.
	RootKeys map[cluster.NodeID]remaining.RootKeys `json:"root_keys,omitempty"`
	// Sightings has the access that members and removed machines have reported, from feature level 11 on.
	Sightings map[cluster.NodeID][]remaining.Sighting `json:"sightings,omitempty"`
}

// RevokedKey is an SSH key or a candidate's client certificate that a map has taken away, or an
// SSH key whose end a map has scheduled.
type RevokedKey struct {
	Holder      remaining.Holder     `json:"holder"`
	Node        cluster.NodeID       `json:"node,omitzero"` // the holder, if that is a node
	Credential  remaining.Credential `json:"credential"`
	Fingerprint string               `json:"fingerprint"`
	Version     cluster.Version      `json:"version"` // of that map
	Time        time.Time            `json:"time"`    // of that map
	// Ends is set while the map still lists the key. The key is revoked from then on.
	Ends time.Time `json:"ends,omitzero"`
	// Expires is when a node that lacks the map stops accepting the key. Zero: never.
	Expires time.Time `json:"expires,omitzero"`
	// Renewed says that the holder has kept the role, with another key.
	Renewed bool `json:"renewed,omitempty"`
	// Options are those that the key had last; from LevelKeyLimits on, the laxest that a node may apply.
	Options cluster.KeyOptions `json:"options,omitzero"`
	// Incarnation is that of Node, from feature level 10 on.
	Incarnation uint64 `json:"incarnation,omitempty"`
	// Reach has the nodes that lose the key by this record.
	Reach
}

// IsRevoked reports whether the key must be refused at that time.
func (k *RevokedKey) IsRevoked(now time.Time) bool { return k.Ends.IsZero() || !now.Before(k.Ends) }

// RevokedRecipient is a recipient key that opens the disks locked before a generation.
type RevokedRecipient struct {
	Holder     remaining.Holder `json:"holder"`
	Key        cluster.Digest   `json:"key,omitzero"` // of its text; zero: not known
	Generation uint64           `json:"generation"`   // see Lock
	Version    cluster.Version  `json:"version"`
	Time       time.Time        `json:"time"`
}

// LostGrant stands for the revoked certificates of services that a holder had.
type LostGrant struct {
	Holder  remaining.Holder `json:"holder"`
	Grants  []string         `json:"grants,omitempty"` // sorted names; empty: not known
	Version cluster.Version  `json:"version"`
	Expires time.Time        `json:"expires"`
	Keep    time.Duration    `json:"keep,omitempty"`  // Until, measured in the time for which the cluster has run
	Roots   []IssuingRoot    `json:"roots,omitempty"` // that services may trust; empty: not known
}

// RemovedMachine is a former node, or the former machine of a node that was added again on other hardware.
// It gets no maps, so it keeps accepting the keys that it had.
type RemovedMachine struct {
	Node      cluster.NodeID  `json:"node"`
	Name      cluster.Name    `json:"name"`
	Addresses []netip.Addr    `json:"addresses,omitempty"`
	Version   cluster.Version `json:"version"`          // of the first map without it
	People    []string        `json:"people,omitempty"` // who could log in to it
	Keys      []string        `json:"keys,omitempty"`   // fingerprints of all SSH keys that it may accept
	Expiry    Expiry          `json:"expiry"`
	// Ends has the keys that end there before Expiry, by their owner's until. From LevelInventory on.
	Ends map[string]time.Time `json:"ends,omitempty"`
}

// FindExpiry returns when the machine stops accepting a key. Zero means never.
func (m *RemovedMachine) FindExpiry(k *RevokedKey) time.Time {
	return times.PickEarlierExpiry(m.Expiry.SelectTime(k), m.Ends[k.Fingerprint])
}

// Disk is the disk of a candidate in a cluster that locks, or of a former candidate that has not
// confirmed that it destroyed its keys.
type Disk struct {
	Node       cluster.NodeID  `json:"node"`
	Name       cluster.Name    `json:"name"`
	Generation uint64          `json:"generation"`    // the newest that it is known to be locked with
	Left       cluster.Version `json:"left,omitzero"` // of the map that took the role; zero: it has the role
}

// EarlierLease applies to the nodes that lack the map that changed the leases.
type EarlierLease struct {
	Version cluster.Version `json:"version"` // of that map
	Expiry  Expiry          `json:"expiry"`
}

// ListRevocations returns the record of revocations. Below LevelVerbatim the state stores none,
// and the result is derived from maps, jobs and tombstones, which takes some milliseconds.
func (s *State) ListRevocations() Revocations {
	if s.FeatureLevel >= LevelVerbatim || !s.Founded() {
		return s.Revocations
	}
	return s.deriveRevocations()
}

// FindPersonKeys returns the SSH keys that were taken from a person on all nodes, or have ended by
// that time.
func (r *Revocations) FindPersonKeys(name string, now time.Time) []RevokedKey {
	holder := describePerson(name)
	return selectRecords(r.Keys, func(k RevokedKey) bool { return k.Holder == holder && k.IsRevoked(now) })
}

// FindLastRevocation returns when a key was last taken from a person.
func (r *Revocations) FindLastRevocation(name string) (at time.Time, ok bool) {
	holder := describePerson(name)
	for _, k := range r.Keys {
		if k.Holder == holder && k.Ends.IsZero() && k.Time.After(at) {
			at = k.Time
		}
	}
	for _, k := range r.Recipients {
		if k.Holder == holder && k.Time.After(at) {
			at = k.Time
		}
	}
	return at, !at.IsZero()
}

func describePerson(name string) remaining.Holder {
	return remaining.Holder{Kind: remaining.Person, Name: name}
}

func describeNode(name cluster.Name) remaining.Holder {
	return remaining.Holder{Kind: remaining.Node, Name: string(name)}
}

// selectRecords returns the records to keep in a new list; nil if there are none.
func selectRecords[T any](list []T, keep func(T) bool) (out []T) {
	for _, v := range list {
		if keep(v) {
			out = append(out, v)
		}
	}
	return out
}

// dropRecords returns the list without some records. It copies the list only if there are any.
func dropRecords[T any](list []T, drop func(T) bool) []T {
	if !slices.ContainsFunc(list, drop) {
		return list
	}
	return selectRecords(list, func(v T) bool { return !drop(v) })
}

// keepNewest cuts a list to its limit, and returns how many records that drops.
func keepNewest[T any](list *[]T, limit int) (dropped int) {
	dropped = max(len(*list)-limit, 0)
	*list = (*list)[dropped:]
	return dropped
}
