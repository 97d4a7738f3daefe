package rpc

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/pending"
)

// LocalDeny is on noded's socket: POST DenyRequest -> DenyReply; GET -> DenyReply.
const LocalDeny = "/local/v1/deny"

// Denial is a person whom local root has made a node refuse, whatever the map says.
type Denial struct {
	Name  string    `json:"name"`
	Keys  []string  `json:"keys"`  // SHA256 fingerprints
	Since time.Time `json:"since"` // when the last of the keys was denied
}

// IsDenied reports whether one of the denials has the key with this fingerprint.
func IsDenied(denials []Denial, fingerprint string) bool {
	return slices.ContainsFunc(denials, func(d Denial) bool { return slices.Contains(d.Keys, fingerprint) })
}

// DenyRequest makes this node refuse the keys that the map lists for a person, or ends that.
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
	// Problems say, for people, why the request is not completely in force.
	Problems []string `json:"problems"`
	// Findings are the same in the common form. Releases up to 0.3.0 send none.
	Findings finding.List `json:"findings,omitempty"`
}

// StatusReply answers LocalStatus. It extends LocalStatusReply, which must stay comparable.
type StatusReply struct {
	LocalStatusReply
	ClusterName cluster.Name `json:"cluster_name,omitempty"` // absent while the node has no roster
	SSHAccount  string       `json:"ssh_account,omitempty"`  // where people log in; absent: not known
	Denied      []Denial     `json:"denied,omitempty"`
	// Pending is the work that this machine's daemons have yet to do. It is absent unless the request
	// has the parameter pending=1.
	Pending []pending.Work `json:"pending,omitzero"`
	// Findings are Problem in the common form. Releases up to 0.3.0 send none.
	Findings finding.List `json:"findings,omitempty"`
}
