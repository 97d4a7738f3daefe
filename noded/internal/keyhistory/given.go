package keyhistory

import (
	"bytes"
	"cmp"
	"slices"

	"rolekey/cluster"
)

// maxPublicBytes limits the public keys in the file. maxPublicKeys limits their number.
const (
	maxPublicBytes = 256 << 10
	maxPublicKeys  = 2048
)

func (h *History) noteGiven(keys []cluster.SSHKey, at cluster.Version) {
	for _, k := range keys {
		if r := h.records[cluster.DigestOf(k.Blob)]; !r.Given.Newer(at) {
			r.Given, r.Public = at, &k
			h.records[r.Key] = r
		}
	}
}

// ListGivenKeys returns the keys with which people could log in to this node, or still can. Those of
// the newest maps come first.
func (h *History) ListGivenKeys() (keys []cluster.SSHKey) {
	h.mu.Lock()
	defer h.mu.Unlock()
	list := slices.DeleteFunc(h.sortRecords(), func(r record) bool { return r.Public == nil || r.Origin != ofPerson })
	slices.SortFunc(list, func(a, b record) int { return cmp.Or(b.Given.Compare(a.Given), bytes.Compare(a.Key[:], b.Key[:])) })
	for _, r := range list {
		keys = append(keys, *r.Public)
	}
	return keys
}

// limitPublicKeys drops the public keys of the last records, so that the file stays small.
func limitPublicKeys(list []record) []record {
	size, count := 0, 0
	for i, r := range list {
		if r.Public == nil {
			continue
		}
		if size, count = size+len(r.Public.Blob), count+1; size > maxPublicBytes || count > maxPublicKeys {
			list[i].Given, list[i].Public = cluster.Version{}, nil
		}
	}
	return list
}
