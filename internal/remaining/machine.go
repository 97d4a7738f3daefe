package remaining

import (
	"encoding/hex"
	"fmt"
	"net/netip"

	"rolekey/cluster"
)

// LevelMachines is the feature level from which the state has the RootKeys of each machine, and records
// which incarnation of a node has lost a key or knows a secret.
const LevelMachines = 10

// LevelReplaced is the feature level from which the state records a replaced machine as a removed one.
const LevelReplaced = 12

// MaxRootKeys limits the RootKeys of one machine.
const MaxRootKeys = 32

// RootKeys are the SSH keys in root's default files that a machine has proved to have. Rolekey did not
// issue them, but lines on other nodes may admit them. A later reply removes no key: the machine may
// have a copy, and may be hostile by the time that it loses its role.
type RootKeys struct {
	Files    map[string]string `json:"files,omitempty"`    // of the private halves, by fingerprint; never modified
	Complete bool              `json:"complete,omitempty"` // its last reply had all its keys
}

// ShortenToID returns the hash of a text as IDs of entries and causes have it.
func ShortenToID(text string) string {
	const idBytes = 6
	sum := cluster.DigestOf([]byte(text))
	return hex.EncodeToString(sum[:idBytes])
}

// IdentifyMachine returns the ID that dismisses all that a removed machine may still accept.
func IdentifyMachine(node cluster.NodeID) string { return "machine-" + ShortenToID(node.String()) }

// DeriveMachineID returns the ID that the machine of a node's incarnation gets when other hardware
// replaces it. The state stores the result, so the hashed text must not change.
func DeriveMachineID(node cluster.NodeID, incarnation uint64) cluster.NodeID {
	sum := cluster.DigestOf(fmt.Appendf(nil, "replaced machine %s %d", node, incarnation))
	return cluster.NodeID(sum[:len(node)])
}

// ReplacedMachine tells a joining node about the machine that it has replaced.
type ReplacedMachine struct {
	ID        string       `json:"id"` // the argument for "gnt-cluster remaining dismiss"
	Addresses []netip.Addr `json:"addresses"`
}
