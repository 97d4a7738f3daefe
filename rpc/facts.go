package rpc

import (
	"net/netip"

	"rolekey/cluster"
	"rolekey/internal/finding/fault"
	"rolekey/internal/finding/textform"
	"rolekey/internal/startfiles"
)

// FactsRequest asks a node for facts that only verify needs, and that take the node
// some time to read.
type FactsRequest struct {
	// Keys are public SSH keys. The node searches for their private halves where
	// root keeps such files.
	Keys []cluster.SSHKey `json:"keys"`
	// Unreached asks for NodeFacts.Unreached instead of Gossip. Thousands of nodes that list
	// each other would send hundreds of megabytes. Nodes know it from feature level 6 on.
	Unreached bool `json:"unreached,omitempty"`
}

// SymbolicLink is the end of an entry in NodeFacts.Modes for a link in the place of
// a file. No repair follows the link.
//
// Deprecated: Use the codes and facts of the faults that the node reports.
const SymbolicLink = textform.NodeSymbolicLink

// NodeFacts is what a node finds out about its disk and its surroundings.
type NodeFacts struct {
	Files map[string]cluster.Digest `json:"files"` // SHA-256 of each derived file that is there, by name
	Modes []string                  `json:"modes"` // for people: files whose mode or owner is not as it should be
	// Copies lists private halves of FactsRequest.Keys in places where Rolekey did not put them.
	Copies []KeyCopy `json:"copies"`
	// Unsearched are folders with more files than the search looks at.
	Unsearched []string         `json:"unsearched,omitempty"`
	Gossip     []cluster.NodeID `json:"gossip"` // nodes that gossip considers alive, including this one

	Unreached []cluster.NodeID `json:"unreached,omitempty"` // nodes of the roster that gossip does not consider alive

	// Unsaved explains why the map or the roster is not on the node's disk.
	Unsaved []string `json:"unsaved,omitempty"`
	// Derived describes the SSH files that do not match the roster.
	Derived []string `json:"derived,omitempty"`

	Shut []ShutKey `json:"shut,omitempty"` // keys of candidates that sshd here refuses from some or all of their addresses
	// Plain explains what keeps ssh(1), run without options, from reaching other nodes.
	Plain []string `json:"plain,omitempty"`

	ModeFaults fault.List `json:"mode_faults,omitempty"` // Modes with codes; read it with ListModeFaults

	// NoHooks is true if the node has no scripts for HookClusterVerify.
	NoHooks bool `json:"no_hooks,omitempty"`

	// Machine has the findings of noded check that no other member covers. They have no
	// remedies, because nobody should run on the master what a node has written.
	Machine []CheckFinding `json:"machine,omitempty"`

	// StartFiles says whether the daemons could start again. Releases up to 0.6.0 send none.
	StartFiles *startfiles.Report `json:"start_files,omitempty"`
}

// ShutKey is a candidate's key that authorized_keys does not accept from one of the
// candidate's addresses.
type ShutKey struct {
	// Node is the candidate that owns the key.
	Node    cluster.NodeID `json:"node"`
	Key     cluster.SSHKey `json:"key"`
	Address netip.Addr     `json:"address"`
	Why     string         `json:"why"` // for people
}

// RepairReply lists what a node repaired in its own files, for people.
type RepairReply struct {
	Done     []string `json:"done"`
	Problems []string `json:"problems,omitempty"` // what it could not repair
}

// KeyCopy is a private key in a place where Rolekey did not put it.
type KeyCopy struct {
	Path string         `json:"path"`
	Key  cluster.SSHKey `json:"key"`
}
