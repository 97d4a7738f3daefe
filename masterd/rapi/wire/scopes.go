package wire

import (
	"time"

	"rolekey/cluster"
)

// Scope describes the access of a person who is root on only some nodes. It lists those nodes and their
// grants. In a job's result, the lists may be truncated, while the counts are complete.
type Scope struct {
	NodeCount     int            `json:"node_count"` // number of nodes that the person's SSH keys give access to
	Nodes         []cluster.Name `json:"nodes"`
	ExcludedCount int            `json:"excluded_count"`
	Excluded      []ExcludedNode `json:"excluded"`
	GrantCount    int            `json:"grant_count"`
	Grants        []string       `json:"grants"` // grants whose files the person can read as root on these nodes
}

// ExcludedNode describes a node to which a person gets no access, although the node matches one of the
// person's selectors, such as tag:TAG.
type ExcludedNode struct {
	Node     cluster.Name `json:"node"`
	Selector string       `json:"selector"`
	Reason   string       `json:"reason"` // a value of state.Exclusion
	Detail   string       `json:"detail"` // human-readable form of Reason
	Remedy   string       `json:"remedy"` // command to run on the master to lift the exclusion
}

// RootAccess lists who can log in as root on a node by SSH, according to the newest map.
type RootAccess struct {
	Node    cluster.Name `json:"node"`
	Entries []RootEntry  `json:"entries"`

	// Current is true if the node is known to enforce the newest map. Otherwise Problem says why not.
	Current bool   `json:"current"`
	Problem string `json:"problem,omitempty"`

	// Denied lists the people who have been blocked locally on the node with "noded deny", which
	// overrides the map.
	Denied string `json:"denied,omitempty"`
}

// RootEntry describes a person or a master candidate that has root access to a node. If Root is false,
// it describes a person who is configured for the node but currently has no access.
type RootEntry struct {
	Name     string     `json:"name"`
	Kind     RootKind   `json:"kind"`
	Root     bool       `json:"root"`
	Reason   RootReason `json:"reason"`
	Detail   string     `json:"detail"`             // human-readable form of Reason
	Selector string     `json:"selector,omitempty"` // the selector in the person's scope that matches the node
	Remedy   string     `json:"remedy,omitempty"`   // command to run on the master to give the access
	From     []string   `json:"from,omitempty"`     // where the keys may be used from; see Person.From
	Until    *time.Time `json:"until,omitempty"`
}

// RootKind indicates whether a RootEntry describes a person or a node.
type RootKind string

// The values of RootKind.
const (
	RootPerson RootKind = "person"
	RootNode   RootKind = "node"
)

// RootReason is the reason why somebody has, or does not have, root access to a node. It is one of the
// constants below or a value of state.Exclusion.
type RootReason string

// The values of RootReason.
const (
	RootUnscoped  RootReason = "no-scope"
	RootScoped    RootReason = "scope"
	RootCandidate RootReason = "candidate"
	RootMaster    RootReason = "master"
	RootExpired   RootReason = "expired"
	RootUnlisted  RootReason = "unlisted" // the keys are suspended, or may be used only from removed nodes
)

// MapScopes summarizes the scopes in a map, without revealing any person's name. A scope is a set of
// nodes to which an administrator's access is limited.
type MapScopes struct {
	Nodes []cluster.Name `json:"nodes"` // nodes to which a person limited to some nodes has or had access
	Sets  []MapScope     `json:"sets"`
}

// MapScope holds the number of nodes in a scope and the number of people who have that scope.
type MapScope struct {
	Nodes  int `json:"nodes"`
	People int `json:"people"`
}
