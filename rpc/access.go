package rpc

import "rolekey/cluster"

// AccessReport answers MethodAccess: what a node knows of ways into root's account that the
// map does not control. The master computes the list of remaining access from these reports.
type AccessReport struct {
	Version  cluster.Version `json:"version"` // of the map that was in force when it was made
	RootKeys RootKeysReply   `json:"root_keys"`
	Logins   LoginsReport    `json:"logins"`
	Denied   []Denial        `json:"denied,omitempty"`
}
