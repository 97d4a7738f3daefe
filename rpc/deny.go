package rpc

import (
	"slices"
	"time"

	"rolekey/internal/report/finding"
)

// LocalDeny is the path on noded's socket for locking a person out of this node. POST takes a
// DenyRequest, and GET only lists the denials. Both return a DenyReply.
const LocalDeny = "/local/v1/deny"

// Denial records that the local administrator has locked a person out of one node, even if the map
// gives that person access.
type Denial struct {
	Name  string    `json:"name"`
	Keys  []string  `json:"keys"`  // SHA256 fingerprints
	Since time.Time `json:"since"` // when the last of the keys was denied
}

// IsDenied reports whether one of the denials has the key with this fingerprint.
func IsDenied(denials []Denial, fingerprint string) bool {
	return slices.ContainsFunc(denials, func(d Denial) bool { return slices.Contains(d.Keys, fingerprint) })
}

// DenyRequest makes this node refuse the SSH keys that the map lists for the person Name. With Undo, it
// lifts that denial.
type DenyRequest struct {
	Name string `json:"name"`
	Undo bool   `json:"undo,omitempty"`

	// Certain denies the person even if no other person can log in afterwards.
	Certain bool `json:"certain,omitempty"`
}

// DenyReply lists the people whom this node refuses.
type DenyReply struct {
	Denied  []Denial `json:"denied"`
	Changed bool     `json:"changed"`

	// Problems are human-readable reasons why the request has not taken full effect.
	Problems []string `json:"problems"`

	// Findings repeats Problems in structured form.
	Findings finding.List `json:"findings,omitempty"`
}
