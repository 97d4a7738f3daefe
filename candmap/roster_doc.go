package candmap

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"rolekey/cluster"
)

// The types of the roster's documents. These documents are not signed: the signed map contains the hash
// of the index, and the index contains the hashes of the buckets.
const (
	RosterIndexType  = "application/vnd.rolekey.roster-index.v1+json"
	RosterIndexType2 = "application/vnd.rolekey.roster-index.v2+json" // an index that also contains Settings
	RosterBucketType = "application/vnd.rolekey.roster-bucket.v1+json"
)

const (
	// maxIndexItems limits the number of JSON names and values in a roster index. The settings account
	// for up to 50 of them.
	maxIndexItems = 64 + RosterBuckets

	// maxBucketItems limits the number of JSON names and values in a bucket. Even the smallest node
	// entry averages more than 16 bytes per name or value, so no valid bucket exceeds the limit.
	maxBucketItems = MaxBucket / 16
)

// Roster is the validated list of all nodes of the cluster. It is immutable; do not modify what its
// methods return.
type Roster struct {
	nodes      []RosterNode // sorted by UUID
	hash       cluster.Digest
	index      []byte
	settings   *Settings
	docs       map[cluster.Digest][]byte
	buckets    [RosterBuckets]cluster.Digest
	parts      map[cluster.Digest][]RosterNode // the nodes of each bucket, by the bucket's hash
	byName     map[cluster.Name]*RosterNode
	byIdentity map[cluster.Digest]*RosterNode
	byServer   map[cluster.Digest]*RosterNode
}

// Hash returns the SHA-256 of the roster's index document. A map refers to its roster by this hash.
func (r *Roster) Hash() cluster.Digest { return r.hash }

// Settings returns the cluster-wide settings, or nil if the roster's index has format 1.
func (r *Roster) Settings() *Settings { return r.settings }

// SSH returns the cluster's settings for the SSH keys of the root account, or the defaults if the
// roster has none.
func (r *Roster) SSH() cluster.SSHSettings {
	if r.settings == nil || r.settings.SSH == nil {
		return cluster.DefaultSSHSettings
	}
	return *r.settings.SSH
}

// Docs returns the index and the buckets, by hash.
func (r *Roster) Docs() map[cluster.Digest][]byte { return r.docs }

// DocList returns the index and the buckets, always in the same order.
func (r *Roster) DocList() [][]byte {
	return slices.SortedFunc(maps.Values(r.docs), bytes.Compare)
}

// Select returns the documents with these hashes, and leaves out those that it
// does not have.
func (r *Roster) Select(want []cluster.Digest) [][]byte {
	var docs [][]byte
	for _, d := range want {
		if doc := r.docs[d]; doc != nil {
			docs = append(docs, doc)
		}
	}
	return docs
}

// Nodes returns all nodes, sorted by UUID.
func (r *Roster) Nodes() []RosterNode { return r.nodes }

// Node returns a node by its UUID, or nil.
func (r *Roster) Node(id cluster.NodeID) *RosterNode {
	i, ok := slices.BinarySearchFunc(r.nodes, id, func(n RosterNode, id cluster.NodeID) int {
		return bytes.Compare(n.UUID[:], id[:])
	})
	if !ok {
		return nil
	}
	return &r.nodes[i]
}

// ByName returns a node by its name, or nil.
func (r *Roster) ByName(name cluster.Name) *RosterNode { return r.byName[name] }

// Find returns the node that the user input ref refers to, or nil. ref may be a UUID, a name in any
// form that cluster.ParseName accepts, or the leading labels of a name if they match only one node.
func (r *Roster) Find(ref string) *RosterNode {
	name, err := cluster.ParseName(ref) // a UUID is also a syntactically valid name
	if err != nil {
		return nil
	}

	if n := r.ByName(name); n != nil {
		return n
	}

	var short []*RosterNode
	for i := range r.nodes {
		switch n := &r.nodes[i]; {
		case n.UUID.String() == string(name):
			return n
		case strings.HasPrefix(string(n.Name), string(name)+"."):
			short = append(short, n)
		}
	}
	if len(short) != 1 {
		return nil
	}
	return short[0]
}

// ByIdentity returns the node whose identity public key has the hash pin, or nil. It does not allocate.
func (r *Roster) ByIdentity(pin cluster.Digest) *RosterNode { return r.byIdentity[pin] }

// ByServer returns the node whose server public key has the hash pin, or nil. It does not allocate.
func (r *Roster) ByServer(pin cluster.Digest) *RosterNode { return r.byServer[pin] }

// lacksPinOf reports whether an identity key or server key of the old roster is missing from r. The old
// roster may be nil.
func (r *Roster) lacksPinOf(old *Roster) bool {
	if old == nil || old == r {
		return false
	}

	for pin := range old.byIdentity {
		if r.byIdentity[pin] == nil {
			return true
		}
	}
	for pin := range old.byServer {
		if r.byServer[pin] == nil {
			return true
		}
	}
	return false
}

// RosterIndex lists the buckets of a roster. The zero digest stands for an empty bucket.
type RosterIndex struct {
	Count    int
	Buckets  [RosterBuckets]cluster.Digest
	Settings *Settings // nil if the index has format 1
}

type wireIndex struct {
	Type    string           `json:"type"`
	Nodes   int              `json:"nodes"`
	Buckets []cluster.Digest `json:"buckets"`
}

type wireIndex2 struct {
	Type     string           `json:"type"`
	Settings *Settings        `json:"settings"`
	Nodes    int              `json:"nodes"`
	Buckets  []cluster.Digest `json:"buckets"`
}

type wireBucket struct {
	Type  string       `json:"type"`
	Nodes []RosterNode `json:"nodes"`
}

// FindBucket returns the bucket of a node, which depends on the hash of its UUID.
func FindBucket(id cluster.NodeID) int { return int(cluster.DigestOf(id[:])[0]) % RosterBuckets }

func (ri *RosterIndex) encode() ([]byte, error) {
	if ri.Settings == nil {
		return marshalWithin(wireIndex{RosterIndexType, ri.Count, ri.Buckets[:]}, MaxRosterIndex)
	}
	if err := ri.Settings.validate(); err != nil {
		return nil, err
	}
	return marshalWithin(wireIndex2{RosterIndexType2, ri.Settings, ri.Count, ri.Buckets[:]}, MaxRosterIndex)
}

func (s *Settings) validate() error {
	if err := s.Name.Check(); err != nil {
		return newFormatError("name of the cluster: %v", err)
	}
	if s.Address != nil {
		if err := s.Address.Check(); err != nil {
			return newFormatError("%v", err)
		}
	}
	if s.SSH != nil {
		if err := s.SSH.Check(); err != nil {
			return newFormatError("%v", err)
		}
	}

	if len(s.CA) > MaxAuthorities || len(s.Gossip) > MaxGossipKeys {
		return newFormatError("%d authorities and %d gossip keys, the limits are %d and %d", len(s.CA), len(s.Gossip), MaxAuthorities, MaxGossipKeys)
	}
	for _, der := range s.CA {
		if len(der) == 0 || len(der) > MaxAuthority {
			return newFormatError("the certificate of an authority has %d bytes, want 1 to %d", len(der), MaxAuthority)
		}
	}

	if len(s.Access)%MarkSize != 0 || (s.Lock != nil && !inRange(s.Lock.Generation)) {
		return newFormatError("access: %d bytes, want marks of %d bytes; or a generation of the lock that is no valid number", len(s.Access), MarkSize)
	}
	return nil
}

// ParseRosterIndex decodes an index that must have the hash want.
func ParseRosterIndex(b []byte, want cluster.Digest) (*RosterIndex, error) {
	ri := new(RosterIndex)
	fill := func(nodes int, buckets []cluster.Digest) ([]byte, error) {
		if nodes < 1 || len(buckets) != RosterBuckets {
			return nil, newFormatError("%d nodes in %d buckets, want at least 1 in %d", nodes, len(buckets), RosterBuckets)
		}
		ri.Count = nodes
		copy(ri.Buckets[:], buckets)
		return ri.encode()
	}

	var err error
	if isDocType(b, RosterIndexType) {
		err = parseHashed(b, want, RosterIndexType, MaxRosterIndex, maxIndexItems, func(w *wireIndex) ([]byte, error) {
			return fill(w.Nodes, w.Buckets)
		})
	} else {
		err = parseHashed(b, want, RosterIndexType2, MaxRosterIndex, maxIndexItems, func(w *wireIndex2) ([]byte, error) {
			if w.Settings == nil {
				return nil, newFormatError("the settings are missing")
			}
			ri.Settings = w.Settings
			return fill(w.Nodes, w.Buckets)
		})
	}
	if err != nil {
		return nil, wrapCode("parse roster index", err)
	}
	return ri, nil
}

// Missing returns the hashes of the non-empty buckets that the caller lacks. The callback reports
// whether the caller has the bucket with a given hash.
func (ri *RosterIndex) Missing(have func(cluster.Digest) bool) []cluster.Digest {
	var missing []cluster.Digest
	for _, d := range ri.Buckets {
		if !d.IsZero() && !have(d) {
			missing = append(missing, d)
		}
	}
	return missing
}

func encodeBucket(nodes []RosterNode) ([]byte, error) {
	w := wireBucket{RosterBucketType, slices.Clone(notNil(nodes))}
	for i := range w.Nodes {
		w.Nodes[i] = w.Nodes[i].convertForEncoding()
	}
	return marshalWithin(w, MaxBucket)
}

// convertForEncoding returns a copy of n with nil slices replaced by empty ones, so that they encode as
// [] and not as null.
func (n RosterNode) convertForEncoding() RosterNode {
	n.Addresses, n.HostKeys = notNil(n.Addresses), notNil(n.HostKeys)
	n.Server, n.Identity = notNil(n.Server), notNil(n.Identity)
	return n
}

func parseBucket(b []byte, want cluster.Digest) ([]RosterNode, error) {
	var nodes []RosterNode
	err := parseHashed(b, want, RosterBucketType, MaxBucket, maxBucketItems, func(w *wireBucket) ([]byte, error) {
		nodes = w.Nodes
		return encodeBucket(w.Nodes)
	})
	if err != nil {
		return nil, wrapCode("parse roster bucket", err)
	}
	return nodes, nil
}

// parseHashed checks that the roster document b has the given hash and the type docType. It then
// decodes b and passes the result to the callback encode, which must reproduce exactly the bytes of b.
func parseHashed[T any](b []byte, want cluster.Digest, docType string, maxBytes, maxItems int, encode func(*T) ([]byte, error)) error {
	if len(b) > maxBytes {
		return cluster.Errorf(cluster.CodeTooLarge, "%d bytes, the limit is %d", len(b), maxBytes)
	}
	if cluster.DigestOf(b) != want {
		return newFormatError("the hash does not match, want %s", want.Short())
	}
	if err := checkDocType(b, docType); err != nil {
		return err
	}
	_, err := decodeCanonical(b, maxBytes, maxItems, encode)
	return err
}

// isDocType reports whether the document b has the type docType. Comparing a prefix is enough, because
// a canonical document begins with its type.
func isDocType(b []byte, docType string) bool {
	head, _ := json.Marshal(docType) // marshaling a string cannot fail
	return bytes.HasPrefix(b, append([]byte(`{"type":`), head...))
}

func checkDocType(b []byte, docType string) error {
	if isDocType(b, docType) {
		return nil
	}
	stem := docType[:strings.LastIndex(docType, ".v")+2]
	if bytes.HasPrefix(b, []byte(`{"type":"`+stem)) {
		return cluster.NewerDataErrorf("it")
	}
	return newFormatError("not a document of type %s", docType)
}
