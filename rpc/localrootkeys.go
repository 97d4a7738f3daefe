package rpc

import (
	"rolekey/cluster"
)

// LocalRootKeys asks noded which keys open root's account apart from the map. A machine that is in no
// cluster answers, too. Release 0.3 does not know it.
const LocalRootKeys = "/local/v1/root-keys" // noded, POST LocalRootKeysRequest -> LocalRootKeysReply

// LocalRootKeysRequest has the public keys that noded offers to each sshd of its machine.
type LocalRootKeysRequest struct {
	Offer []cluster.SSHKey `json:"offer,omitempty"`
}

// LocalRootKeysReply has the lines of root's key files, and sshd's answers.
type LocalRootKeysReply struct {
	RootKeysReply
	Files   []string   `json:"files"`   // of AuthorizedKeysFile, in sshd's order
	Written []string   `json:"written"` // the files that get the cluster's lines
	Offers  []KeyOffer `json:"offers"`
	// Emergency has the fingerprints of the emergency keys. It is nil from releases before 0.5.0.
	Emergency []string `json:"emergency,omitzero"`
}
