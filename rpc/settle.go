package rpc

import (
	"time"

	"rolekey/cluster"
)

// MaxSettleWait is the longest time that a node waits for SSH logins.
const MaxSettleWait = 5 * time.Second

// SSHSettleRequest asks a node to wait until the SSH logins are decided that are
// under way. The node must enforce the map, and its SSH files must follow it.
type SSHSettleRequest struct {
	// Version is the oldest map that the node may be enforcing.
	Version cluster.Version `json:"version"`
	// Clients asks for the ssh processes on the node that have not connected yet,
	// instead of the logins to its sshd.
	Clients bool `json:"clients,omitempty"`
	// WaitMS is the longest wait in milliseconds. MaxSettleWait limits it.
	WaitMS int64 `json:"wait_ms"`
}

// SSHSettleReply says whether all of them are decided.
type SSHSettleReply struct {
	Settled bool `json:"settled"`
}
