// Package keyhistory remembers the SSH keys that the verified maps of this node have listed.
//
// noded needs them to recognise its lines in authorized_keys when another program has moved
// them out of their markers, and to know which keys a map has revoked. The history grants no access.
package keyhistory

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"sync"

	"rolekey/candmap"
	"rolekey/cluster"
)

// origin says where a key was seen.
type origin string

const (
	ofPerson origin = "person" // a map listed it for a person, on whichever nodes
	ofNode   origin = "node"   // a map listed it for a candidate
	ofBlock  origin = "block"  // only the cluster's block in authorized_keys had it
)

// limits bound the number of keys of each origin. Each exceeds what one map can list. They are
// separate, so that many role changes do not displace the keys of people.
var limits = map[origin]int{ofPerson: 4096, ofNode: 1024, ofBlock: 1024}

// record is one key.
type record struct {
	Key    cluster.Digest  `json:"key"` // of its blob
	Origin origin          `json:"origin"`
	Listed cluster.Version `json:"listed"` // the newest map that is known to list it
	// Given is the newest map that is known to give it to a candidate, or to a person for this node. Public is
	// the key itself, so that noded can offer it to sshd after the revocation. The file has it of the latest keys.
	Given  cluster.Version `json:"given,omitzero"`
	Public *cluster.SSHKey `json:"public,omitempty"`
	// Holders are the nodes that have had it. Exposed says that one of them has lost its role since.
	Holders []cluster.NodeID `json:"holders,omitempty"`
	Exposed bool             `json:"exposed,omitempty"`
}

// History is the set of keys. All methods may be called concurrently.
type History struct {
	cluster cluster.UUID
	node    cluster.NodeID
	file    string

	mu      sync.Mutex // never held during I/O
	records map[cluster.Digest]record
	unsaved bool // keys were added
}

// RecordMap adds the keys of a verified map. It ignores a map of another cluster.
func (h *History) RecordMap(m *candmap.Map) {
	if m.Cluster != h.cluster {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range m.Candidates {
		h.addKeys(c.SSH, ofNode, m.At())
	}
	for _, p := range m.ListAllPeople() {
		h.addKeys(p.SSH, ofPerson, m.At())
	}
	for _, p := range m.ListPeopleOn(h.node) {
		if p.Until.IsZero() || p.Until.After(m.Issued) {
			h.noteGiven(p.SSH, m.At())
		}
	}
	h.noteHolders(m)
	h.dropSurplus()
}

// RecordBlock adds the keys that an earlier run has written into the cluster's block, and that
// no known map lists. at is the version of the map in force.
func (h *History) RecordBlock(keys []cluster.SSHKey, at cluster.Version) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.addKeys(keys, ofBlock, at)
	h.dropSurplus()
}

func (h *History) addKeys(keys []cluster.SSHKey, from origin, at cluster.Version) {
	for _, k := range keys {
		digest := cluster.DigestOf(k.Blob)
		old, known := h.records[digest]
		if known && old.Origin != ofBlock && (from == ofBlock || old.Listed.Newer(at)) {
			continue
		}
		h.unsaved = h.unsaved || old.Origin != from
		old.Key = digest
		old.Origin = from
		old.Listed = at
		h.records[digest] = old
	}
}

// dropSurplus forgets the keys beyond the limits that have not been listed for the longest time.
func (h *History) dropSurplus() {
	if !h.unsaved || len(h.records) <= limits[ofNode] {
		return
	}
	counts := map[origin]int{}
	for _, r := range h.sortRecords() {
		counts[r.Origin]++
		if counts[r.Origin] > limits[r.Origin] {
			delete(h.records, r.Key)
		}
	}
}

// sortRecords returns the records, newest first.
func (h *History) sortRecords() []record {
	return slices.SortedFunc(maps.Values(h.records), func(a, b record) int {
		return cmp.Or(b.Listed.Compare(a.Listed), bytes.Compare(a.Key[:], b.Key[:]))
	})
}

// HasKey reports whether the cluster has ever listed a key.
func (h *History) HasKey(k cluster.SSHKey) bool { return h.findOrigin(k) != "" }

// HasPersonKey reports whether a verified map has listed a key for a person.
func (h *History) HasPersonKey(k cluster.SSHKey) bool { return h.findOrigin(k) == ofPerson }

func (h *History) findOrigin(k cluster.SSHKey) origin {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.records[cluster.DigestOf(k.Blob)].Origin
}
