package sshfiles

import (
	"bytes"
	"cmp"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
)

// budget measures the full public keys stored in the history file, by total size and by count.
type budget struct{ bytes, keys int }

// publicBudgets limits the full public keys stored in the history file. People and nodes have separate
// budgets, so that frequent role changes cannot displace the keys of people.
var publicBudgets = map[origin]budget{ofPerson: {256 << 10, 2048}, ofNode: {128 << 10, 512}}

// holderBytes is the approximate space that one node ID in record.Holders takes in the history file.
const holderBytes = 40

func (h *KeyHistory) recordGiven(keys []cluster.SSHKey, at cluster.Version) {
	for _, k := range keys {
		if r := h.records[cluster.DigestOf(k.Blob)]; !r.Given.Newer(at) {
			r.Given = at
			r.Public = &k
			r.Exposed = false
			h.records[r.Key] = r
		}
	}
}

// recordHolders records which SSH keys each candidate in m holds. It also sets a key's Exposed flag in
// two cases:
//
//   - A node has held the key, but is not a candidate in m.
//   - An earlier map authorized the key for a node, but m forbids all logins between nodes.
func (h *KeyHistory) recordHolders(m *candmap.Map) {
	isCandidate := map[cluster.NodeID]bool{}
	givesKeys := m.SSHReach != cluster.ReachNone
	for _, c := range m.Candidates {
		isCandidate[c.UUID] = true
		if givesKeys {
			h.recordGiven(c.SSH, m.At())
		}

		for _, k := range c.SSH {
			if r := h.records[cluster.DigestOf(k.Blob)]; !slices.Contains(r.Holders, c.UUID) {
				r.Holders = append(slices.Clip(r.Holders), c.UUID)
				r.Public = &k
				h.records[r.Key] = r
				h.unsaved = true
			}
		}
	}

	for _, r := range h.records {
		if r.Exposed || len(r.Holders) == 0 || r.Listed.Newer(m.At()) {
			continue
		}

		isWithdrawn := !givesKeys && !r.Given.IsZero()
		if isWithdrawn || slices.ContainsFunc(r.Holders, func(id cluster.NodeID) bool { return !isCandidate[id] }) {
			r.Exposed = true
			r.Given = cmp.Or(r.Given, r.Listed)
			h.records[r.Key] = r
		}
	}
}

// ListGivenKeys returns the keys that are worth testing after a revocation, most recently authorized
// first. ofPeople holds the keys with which people can or once could log in to this node. ofNodes holds
// the keys of nodes that have lost their role or their SSH access, but not keys that were merely
// replaced by a renewal.
func (h *KeyHistory) ListGivenKeys() (ofPeople, ofNodes []cluster.SSHKey) {
	h.mu.Lock()
	defer h.mu.Unlock()

	var list []record
	for _, r := range h.records {
		if r.Public != nil {
			list = append(list, r)
		}
	}
	slices.SortFunc(list, func(a, b record) int { return cmp.Or(b.Given.Compare(a.Given), bytes.Compare(a.Key[:], b.Key[:])) })

	for _, r := range list {
		if r.Origin == ofPerson {
			ofPeople = append(ofPeople, *r.Public)
		} else if r.Exposed {
			ofNodes = append(ofNodes, *r.Public)
		}
	}
	return ofPeople, ofNodes
}

// limitPublicKeys keeps the history file small. It goes through the given records in order, and keeps
// their full public keys until publicBudgets is used up. The remaining records lose their public key
// and their list of holders. The slice is modified in place.
func limitPublicKeys(list []record) []record {
	used := map[origin]budget{}
	for i, r := range list {
		if r.Public == nil {
			continue
		}

		u := used[r.Origin]
		limit := publicBudgets[r.Origin]
		u = budget{u.bytes + len(r.Public.Blob) + holderBytes*len(r.Holders), u.keys + 1}
		used[r.Origin] = u
		if u.bytes > limit.bytes || u.keys > limit.keys {
			list[i] = record{Key: r.Key, Origin: r.Origin, Listed: r.Listed, Owner: r.Owner}
		}
	}

	return list
}
