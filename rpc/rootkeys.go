package rpc

import (
	"slices"

	"rolekey/cluster"
)

// MaxRootKeys is the largest number of keys in a RootKeysReply.
const MaxRootKeys = 500

// RootKeysReply lists the keys that open root's account on a node although Rolekey did not
// write them. No map revokes them.
type RootKeysReply struct {
	Keys     []RootKey `json:"keys"`
	Problems []string  `json:"problems,omitempty"` // for people: why the list may be incomplete
	// Sessions says why sshd does not tell by which keys sessions were made. Then the node
	// cannot end those of a person. Empty: sshd tells it.
	Sessions string `json:"sessions,omitempty"`
}

// RootKey is a key in a file that sshd reads for root.
type RootKey struct {
	Key     cluster.SSHKey `json:"key"`
	File    string         `json:"file"`
	Line    int            `json:"line"` // from 1
	Comment string         `json:"comment,omitempty"`
	Options []string       `json:"options,omitempty"` // names of the options before the key, such as command
	// Refuses says that the options give the key no access, as in the line that cloud-init
	// writes for disable_root.
	Refuses bool `json:"refuses,omitempty"`
	First   bool `json:"first,omitempty"` // sshd reads the line before those of the cluster
}

// ForcesCommand reports whether the line runs a command of its own instead of a shell.
func (k RootKey) ForcesCommand() bool { return slices.Contains(k.Options, "command") }

// HidesShell reports whether sshd uses this line instead of the cluster's line with the same
// key, so that the key opens no shell. sshd skips a line with from= for other places.
func (k RootKey) HidesShell() bool {
	return k.First && k.ForcesCommand() && !slices.Contains(k.Options, "from") && !slices.Contains(k.Options, "cert-authority")
}
