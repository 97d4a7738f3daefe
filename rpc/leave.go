package rpc

import (
	"time"

	"rolekey/internal/report/readiness"
)

// LeaveReply describes the SSH access that remains on a machine after it has left its cluster.
type LeaveReply struct {
	// Machine is the ID by which the machine can be dismissed from the cluster's list of remaining access.
	// It is empty if the machine was no node.
	Machine string `json:"machine,omitempty"`

	// Account is the shared login account for which the keys are authorized. Empty means root.
	Account string `json:"account,omitempty"`

	// NoOwnKey is true if access to the account may depend on the authorized_keys lines that Rolekey
	// wrote: no other line is certain to give access.
	NoOwnKey bool `json:"no_own_key,omitempty"`

	// Obstacle is set only with NoOwnKey. It says why another line does not count, or why a new line would
	// not count.
	Obstacle *readiness.Obstacle `json:"obstacle,omitempty"`

	// Revoked describes authorized_keys lines that contain a revoked key and were not written by
	// Rolekey. A key counts as revoked if the cluster once listed it, but currently authorizes it for
	// no person on this node. These lines still give access, but do not affect NoOwnKey.
	Revoked []string `json:"revoked,omitempty"`

	// Kept lists the administrators' keys that stay in File because the account has no other key (see
	// NoOwnKey).
	Kept []KeptKey `json:"kept,omitempty"`
	File string    `json:"file,omitempty"`

	// Deleted lists the administrators' keys that were removed from the key file.
	Deleted []KeptKey `json:"deleted,omitempty"`

	// Sessions describes root's open SSH connections, and the processes that closed connections left
	// running. Leaving the cluster terminates none of them.
	Sessions []string `json:"sessions,omitempty"`
}

// KeptKey is an administrator's SSH key on a machine that leaves its cluster.
type KeptKey struct {
	Name        string    `json:"name"`
	Fingerprint string    `json:"fingerprint"`
	From        string    `json:"from,omitempty"` // allowed source addresses; empty means anywhere
	Until       time.Time `json:"until"`
}
