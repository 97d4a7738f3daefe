package rpc

import "time"

// LeaveReply tells how root can log in to a machine that has left its cluster.
type LeaveReply struct {
	// Account is the shared account that has the keys; "": root.
	Account string `json:"account,omitempty"`
	// NoOwnKey is set if no line that others wrote in authorized_keys surely opens the account.
	NoOwnKey bool `json:"no_own_key,omitempty"`
	// Revoked describes the lines of others whose keys the cluster has listed, and admits for no person here.
	// They still open the account, and do not count for NoOwnKey.
	Revoked []string `json:"revoked,omitempty"`
	// Kept are the keys of administrators that stay in File for this reason.
	Kept []KeptKey `json:"kept,omitempty"`
	File string    `json:"file,omitempty"`
	// Deleted are the keys of administrators whose lines are gone.
	Deleted []KeptKey `json:"deleted,omitempty"`
	// Sessions describe root's SSH connections and what ended ones left running. Leaving ends none.
	Sessions []string `json:"sessions,omitempty"`
}

// KeptKey is an administrator's SSH key on a machine that leaves its cluster.
type KeptKey struct {
	Name        string    `json:"name"`
	Fingerprint string    `json:"fingerprint"`
	From        string    `json:"from,omitempty"` // "": anywhere
	Until       time.Time `json:"until"`
}
