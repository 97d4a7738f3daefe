package rpc

// DisableLinesRequest asks a node to comment out authorized_keys lines that contain a person's revoked
// keys and were not written by Rolekey. The node does so only for keys that a signed map has revoked.
type DisableLinesRequest struct {
	Keys []string `json:"keys"` // SHA256 fingerprints

	// Maps proves that the cluster once listed the keys. A node needs this proof if none of its own
	// maps contained them. The elements are map payloads, oldest first. The first map lists the keys,
	// and the others form a hash chain from that map to the node's own map.
	Maps [][]byte `json:"maps,omitempty"`

	// DryRun only reports the lines, without changing them. It also works for keys that are not revoked
	// yet.
	DryRun bool `json:"dry_run,omitempty"`
}

// DisableLinesReply lists the authorized_keys lines that contain the keys of a DisableLinesRequest.
type DisableLinesReply struct {
	Lines    []DisabledLine `json:"lines"`
	Problems []string       `json:"problems,omitempty"` // human-readable reasons why the list may be incomplete
}

// DisabledLine is an authorized_keys line that was commented out or, in a dry run, would be. If Skipped
// is set, the line was left unchanged for that reason.
type DisabledLine struct {
	RootKey
}
