package wire

import (
	"time"

	"rolekey/cluster"
)

// Scope says what the scope of a person amounts to. In the result of a job the lists may be shorter
// than their counts.
type Scope struct {
	NodeCount     int            `json:"node_count"` // of the nodes that the person's SSH keys open
	Nodes         []cluster.Name `json:"nodes"`
	ExcludedCount int            `json:"excluded_count"`
	Excluded      []ExcludedNode `json:"excluded"`
	GrantCount    int            `json:"grant_count"`
	Grants        []string       `json:"grants"` // whose files root can read on the nodes
}

// ExcludedNode is a node that a scope selects and gives no access to.
type ExcludedNode struct {
	Node     cluster.Name `json:"node"`
	Selector string       `json:"selector"`
	Reason   string       `json:"reason"` // a state.Exclusion
	Detail   string       `json:"detail"` // for people
	Remedy   string       `json:"remedy"` // a command for the master
}

// RootAccess says whose SSH keys the newest map admits as root on a node.
type RootAccess struct {
	Node    cluster.Name `json:"node"`
	Entries []RootEntry  `json:"entries"`
	// Current is true if the node is known to enforce the newest map. Otherwise Problem says why not.
	Current bool   `json:"current"`
	Problem string `json:"problem,omitempty"`
	// Denied names the people whom root on the node refuses by noded deny, whatever the map says.
	Denied string `json:"denied,omitempty"`
}

// RootEntry is a person or a master candidate who is root on a node, or a person who is not although
// the record selects the node.
type RootEntry struct {
	Name     string     `json:"name"`
	Kind     RootKind   `json:"kind"`
	Root     bool       `json:"root"`
	Reason   RootReason `json:"reason"`
	Detail   string     `json:"detail"`             // for people
	Selector string     `json:"selector,omitempty"` // of the person's scope
	Remedy   string     `json:"remedy,omitempty"`   // a command for the master that gives the access
	From     []string   `json:"from,omitempty"`     // as in Person
	Until    *time.Time `json:"until,omitempty"`
}

// RootKind says what a RootEntry is about.
type RootKind string

// The kinds.
const (
	RootPerson RootKind = "person"
	RootNode   RootKind = "node"
)

// RootReason says why somebody is root on a node, or why not. It can also be a state.Exclusion.
type RootReason string

// The reasons.
const (
	RootUnscoped  RootReason = "no-scope"
	RootScoped    RootReason = "scope"
	RootCandidate RootReason = "candidate"
	RootMaster    RootReason = "master"
	RootExpired   RootReason = "expired"
	RootUnlisted  RootReason = "unlisted" // the keys are suspended, or have no place to be used from
)

// MapScopes describes the scopes in a map. It names no person.
type MapScopes struct {
	Nodes []cluster.Name `json:"nodes"` // that are, or have been, in a scope
	Sets  []MapScope     `json:"sets"`
}

// MapScope counts the nodes of a scope, and the people who have it.
type MapScope struct {
	Nodes  int `json:"nodes"`
	People int `json:"people"`
}
