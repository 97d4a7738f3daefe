package rpc

import "rolekey/cluster"

// MachineKeysReply answers MethodMachineKeys: the keys that root's ssh on a node offers by default,
// and that need no passphrase. No map revokes them.
type MachineKeysReply struct {
	Keys []MachineKey `json:"keys"`
	// Problem says, for people, why a key may be missing.
	Problem string `json:"problem,omitempty"`
}

// MachineKey is a key whose private half a node has.
type MachineKey struct {
	Key  cluster.SSHKey `json:"key"`
	File string         `json:"file"`
	// Signature is that of a claim with the IDs of the cluster and of the node, in the wire format of SSH.
	Signature []byte `json:"signature"`
}
