package rpc

import (
	"time"

	"rolekey/cluster"
)

// MaxSettleWait is the longest time that a node waits for SSH logins in progress to finish when it
// serves an SSHSettleRequest.
const MaxSettleWait = 5 * time.Second

// SSHSettleRequest asks a node to wait until the SSH logins that are in progress have succeeded or
// failed. The request fails unless the node enforces at least the map Version and has updated its SSH
// files for it.
type SSHSettleRequest struct {
	// Version is the minimum map version that the node must be enforcing.
	Version cluster.Version `json:"version"`

	// Clients makes the node wait for its own ssh client processes that have not connected yet, instead
	// of for incoming logins to its sshd.
	Clients bool `json:"clients,omitempty"`

	// WaitMS is the longest wait in milliseconds. MaxSettleWait limits it.
	WaitMS int64 `json:"wait_ms"`
}

// SSHSettleReply reports whether all SSH logins that were in progress finished within the wait.
type SSHSettleReply struct {
	Settled bool `json:"settled"`
}
