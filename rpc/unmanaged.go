package rpc

// DisableLinesRequest asks a node to comment out the lines with a person's revoked keys that
// Rolekey did not write. The node does so only for keys that a signed map has revoked.
type DisableLinesRequest struct {
	Keys []string `json:"keys"` // SHA256 fingerprints
	// Maps are payloads of earlier maps, oldest first, for a node that never held a map with
	// the keys. The first lists them, and hashes link the rest to the node's own map.
	Maps [][]byte `json:"maps,omitempty"`
	// DryRun changes nothing. It also works for keys that are not revoked yet.
	DryRun bool `json:"dry_run,omitempty"`
}

// DisableLinesReply lists the lines that hold the keys.
type DisableLinesReply struct {
	Lines    []DisabledLine `json:"lines"`
	Problems []string       `json:"problems,omitempty"` // for people: why the list may be incomplete
}

// DisabledLine is a line that was commented out, or would be in a dry run, unless Skipped says
// why it stays.
type DisabledLine struct {
	RootKey
}
