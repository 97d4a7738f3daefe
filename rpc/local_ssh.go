package rpc

import (
	"net/netip"
	"time"

	"rolekey/cluster"
)

// LocalAuthorizedKeys is the path at which sshd's AuthorizedKeysCommand asks noded:
// POST AuthorizedKeysRequest -> AuthorizedKeysReply.
const LocalAuthorizedKeys = "/local/v1/authorized-keys"

// AskTime is how long sshd's AuthorizedKeysCommand waits for noded's reply, and AskRetry is how long it
// keeps trying to reach a noded that is restarting. Logins are held up during that time, whichever key
// they use.
const (
	AskTime  = time.Second
	AskRetry = 2 * time.Second
)

// AuthorizedKeysRequest asks whether the public key in Blob may log in to the account User.
type AuthorizedKeysRequest struct {
	User string `json:"user"`
	Blob []byte `json:"blob"`
	SSHD int    `json:"sshd"` // PID of the sshd process that serves the connection
}

// AuthorizedKeysReply holds the authorized_keys lines for the key in the request.
type AuthorizedKeysReply struct {
	Lines string `json:"lines"`
}

// LocalSSH is the path that returns the parameters with which root's ssh client can connect to a node:
// POST SSHWayRequest -> SSHWay.
const LocalSSH = "/local/v1/ssh"

// SSHWayRequest selects the node to connect to, by its name, the first label of its name, an address or
// its UUID.
type SSHWayRequest struct {
	Node string `json:"node"`
}

// SSHWay is what ssh(1) needs to reach a node.
type SSHWay struct {
	Name       cluster.Name `json:"name"`
	Address    netip.Addr   `json:"address"`
	Port       uint16       `json:"port"`
	User       string       `json:"user"`
	KnownHosts string       `json:"known_hosts"`     // known_hosts file that lists the target's host keys under Name
	Identities []string     `json:"identities"`      // files of this node's keys, to be tried in this order
	Agent      string       `json:"agent,omitempty"` // socket of the SSH agent; empty if the private keys are in files
	Bind       string       `json:"bind,omitempty"`  // source address to connect from; empty means any
}
