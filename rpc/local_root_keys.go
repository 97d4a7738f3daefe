package rpc

import (
	"rolekey/cluster"
	"rolekey/internal/report/readiness"
)

// LocalRootKeys is the path at which noded lists the SSH keys that give access to root's account
// independently of the map. It also works on a machine that is not in a cluster.
const LocalRootKeys = "/local/v1/root-keys" // noded, POST LocalRootKeysRequest -> LocalRootKeysReply

// LocalRootKeysRequest lists public keys for noded to test against each sshd on its machine.
type LocalRootKeysRequest struct {
	Offer []cluster.SSHKey `json:"offer,omitempty"`
}

// LocalRootKeysReply lists the lines of root's authorized keys files, and whether sshd would accept
// each key in the request.
type LocalRootKeysReply struct {
	RootKeysReply
	Files   []string   `json:"files"`   // the files in sshd's AuthorizedKeysFile setting, in that order
	Written []string   `json:"written"` // the files to which Rolekey writes the cluster's keys
	Offers  []KeyOffer `json:"offers"`

	// Emergency holds the fingerprints of root's emergency SSH keys, including the keys that only may
	// open the account.
	Emergency []string `json:"emergency,omitzero"`

	// Obstacle is one reason why a key does not count as an emergency key, or nil.
	Obstacle *readiness.Obstacle `json:"obstacle,omitempty"`
}
