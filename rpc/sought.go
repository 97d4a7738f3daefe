package rpc

import (
	"net/http"
	"slices"
)

// The methods of noded for a node that has more SSH keys than a reply can list. They answer like
// MethodAccess and MethodRootKeys, but list the keys that the request names before all others. The master
// calls them only after a truncated reply.
var (
	MethodAccessSought = Method{
		Name:     "access-sought",
		Verb:     http.MethodPost,
		Path:     "/v1/access/sought",
		Tier:     TierMaster,
		MaxBody:  deliveryBody,
		MaxReply: 8 << 20,
		Timeout:  slowCall,
	}
	MethodRootKeysSought = Method{
		Name:     "root-keys-sought",
		Verb:     http.MethodPost,
		Path:     "/v1/ssh/root-keys/sought",
		Tier:     TierMaster,
		MaxBody:  deliveryBody,
		MaxReply: 4 << 20,
		Timeout:  slowCall,
	}
)

// SoughtKeys names the SSH keys that a truncated reply must list first. It is the request of
// MethodRootKeysSought. Both lists hold SHA256 fingerprints, and must be sorted before the methods are
// used. A nil *SoughtKeys names no key.
type SoughtKeys struct {
	// Revoked lists the keys that must not give access. If their lines do not all fit, the reply reports
	// a problem or an unchecked account.
	Revoked []string `json:"revoked,omitempty"`

	// Valid lists the keys that may be revoked later. If their lines do not all fit, the reply sets
	// LacksValid.
	Valid []string `json:"valid,omitempty"`
}

// AccessSoughtRequest is the request of MethodAccessSought. Its other fields mean the same as the query
// parameters of MethodAccess.
type AccessSoughtRequest struct {
	SoughtKeys
	Again   bool     `json:"again,omitempty"`
	Offer   []string `json:"offer,omitempty"` // fingerprints of the keys to test against sshd
	IsProof bool     `json:"proof,omitempty"`
}

// Sort sorts both lists, and removes duplicates from each.
func (s *SoughtKeys) Sort() {
	slices.Sort(s.Revoked)
	slices.Sort(s.Valid)
	s.Revoked = slices.Compact(s.Revoked)
	s.Valid = slices.Compact(s.Valid)
}

// HasRevoked reports whether s.Revoked contains the fingerprint.
func (s *SoughtKeys) HasRevoked(fingerprint string) bool {
	return s != nil && containsSorted(s.Revoked, fingerprint)
}

// HasValid reports whether s.Valid contains the fingerprint.
func (s *SoughtKeys) HasValid(fingerprint string) bool {
	return s != nil && containsSorted(s.Valid, fingerprint)
}

func containsSorted(list []string, item string) bool {
	_, found := slices.BinarySearch(list, item)
	return found
}

// IsTruncated reports whether r leaves out keys of root or of another account.
func (r *AccessReport) IsTruncated() bool {
	return r.RootKeys.Truncated || (r.Search != nil && r.Search.Truncated)
}
