package candmap

import (
	"bytes"
	"slices"

	"rolekey/cluster"
)

// Next validates nodes and builds a roster with its encoded documents. If settings is nil, the index has
// format 1. The nodes may be in any order. The slice is copied, but the data that its elements point to
// is shared.
//
// Next reuses parts of the previous roster r, which may be nil. A roster is encoded in groups of nodes,
// called buckets. Only the buckets with a changed node are encoded again.
func (r *Roster) Next(nodes []RosterNode, settings *Settings) (*Roster, error) {
	nodes = sortedNodes(nodes)
	var buckets [RosterBuckets][]RosterNode
	for _, n := range nodes {
		i := FindBucket(n.UUID)
		buckets[i] = append(buckets[i], n)
	}

	ri := RosterIndex{Count: len(nodes), Settings: settings}
	docs, parts := map[cluster.Digest][]byte{}, map[cluster.Digest][]RosterNode{}
	for i, b := range buckets {
		if len(b) == 0 {
			continue
		}
		d, doc, err := r.encodeBucket(i, b)
		if err != nil {
			return nil, wrapCode("make roster", err)
		}
		ri.Buckets[i] = d
		docs[d] = doc
		parts[d] = b
	}

	index, err := ri.encode()
	if err != nil {
		return nil, wrapCode("make roster index", err)
	}
	docs[cluster.DigestOf(index)] = index

	next, err := newRoster(nodes, &ri, index, docs, parts)
	return next, wrapCode("make roster", err)
}

// sortedNodes returns a copy of nodes, sorted by UUID. It sorts pointers, because a RosterNode is
// expensive to move.
func sortedNodes(nodes []RosterNode) []RosterNode {
	order := make([]*RosterNode, len(nodes))
	for i := range nodes {
		order[i] = &nodes[i]
	}
	slices.SortFunc(order, func(a, b *RosterNode) int { return bytes.Compare(a.UUID[:], b.UUID[:]) })
	sorted := make([]RosterNode, len(nodes))
	for i, n := range order {
		sorted[i] = *n
	}
	return sorted
}

// encodeBucket returns the hash and the document for bucket i with the given nodes. If bucket i of r
// has the same nodes, the existing document is reused. r may be nil.
func (r *Roster) encodeBucket(i int, nodes []RosterNode) (cluster.Digest, []byte, error) {
	if r != nil {
		if d := r.buckets[i]; slices.EqualFunc(nodes, r.parts[d], sameNode) {
			return d, r.docs[d], nil
		}
	}
	if err := checkNodes(nodes); err != nil {
		return cluster.Digest{}, nil, err
	}
	doc, err := encodeBucket(nodes)
	return cluster.DigestOf(doc), doc, err
}

func sameNode(a, b RosterNode) bool {
	return a.UUID == b.UUID && a.Incarnation == b.Incarnation && a.Name == b.Name && a.Ports == b.Ports && a.Flags == b.Flags && a.Grants == b.Grants &&
		slices.Equal(a.Addresses, b.Addresses) && slices.Equal(a.Server, b.Server) && slices.Equal(a.Identity, b.Identity) &&
		slices.EqualFunc(a.HostKeys, b.HostKeys, func(a, b cluster.SSHKey) bool { return a.Type == b.Type && bytes.Equal(a.Blob, b.Blob) })
}

// AssembleRoster decodes the roster whose index has the given hash, and checks the hashes of all the
// roster's documents. The callback looks up a document by hash, and must return nil for a missing
// document.
func AssembleRoster(want cluster.Digest, doc func(cluster.Digest) []byte) (*Roster, error) {
	return assembleRoster(nil, want, doc)
}

// NextRoster builds the roster with the given hash. The argument change, if not nil, is a delta to
// apply to the previous roster, the argument before. If there is no delta, or the delta cannot be
// applied, NextRoster decodes the documents that the callback returns.
func NextRoster(before *Roster, want cluster.Digest, change []byte, doc func(cluster.Digest) []byte) (*Roster, error) {
	if change != nil {
		if r, err := before.applyChange(change, want); err == nil {
			return r, nil
		}
	}
	return assembleRoster(before, want, doc)
}

// assembleRoster is like AssembleRoster, but decodes only the buckets (groups of nodes) that have
// changed. It takes the others from the previous roster, which is the parameter before and may be
// nil.
func assembleRoster(before *Roster, want cluster.Digest, doc func(cluster.Digest) []byte) (*Roster, error) {
	index := doc(want)
	if index == nil {
		return nil, cluster.Errorf(cluster.CodeNotFound, "assemble roster: index %s is missing", want.Short())
	}
	ri, err := ParseRosterIndex(index, want)
	if err != nil {
		return nil, err
	}

	docs := map[cluster.Digest][]byte{want: index}
	parts := map[cluster.Digest][]RosterNode{}
	var nodes []RosterNode
	for i, d := range ri.Buckets {
		if d.IsZero() {
			continue
		}

		part, b, err := before.loadBucket(d, doc)
		if err != nil {
			return nil, err
		}
		if err := checkBucket(part, i); err != nil {
			return nil, wrapCode("assemble roster", err)
		}

		nodes = append(nodes, part...)
		docs[d], parts[d] = b, part
	}

	if len(nodes) != ri.Count {
		return nil, newFormatError("assemble roster: %d nodes, the index says %d", len(nodes), ri.Count)
	}
	r, err := newRoster(sortedNodes(nodes), ri, index, docs, parts)
	return r, wrapCode("assemble roster", err)
}

// loadBucket returns the nodes and the document of the bucket with the hash d. It takes them from r if
// r has that bucket, and otherwise decodes doc(d). r may be nil.
func (r *Roster) loadBucket(d cluster.Digest, doc func(cluster.Digest) []byte) ([]RosterNode, []byte, error) {
	if r != nil && r.parts[d] != nil {
		return r.parts[d], r.docs[d], nil
	}
	b := doc(d)
	if b == nil {
		return nil, nil, cluster.Errorf(cluster.CodeNotFound, "assemble roster: bucket %s is missing", d.Short())
	}
	part, err := parseBucket(b, d)
	if err == nil {
		err = wrapCode("assemble roster", checkNodes(part))
	}
	return part, b, err
}

// checkBucket checks that a bucket is not empty, is sorted, and holds only nodes that belong
// there. So a roster has exactly one encoding.
func checkBucket(nodes []RosterNode, bucket int) error {
	if len(nodes) == 0 {
		return newFormatError("bucket %d is listed but empty", bucket)
	}
	for i, n := range nodes {
		if FindBucket(n.UUID) != bucket {
			return newFormatError("node %s is in the wrong bucket", n.UUID)
		}
		if i > 0 && bytes.Compare(nodes[i-1].UUID[:], n.UUID[:]) >= 0 {
			return newFormatError("bucket %d must be sorted by UUID, without duplicates", bucket)
		}
	}
	return nil
}
