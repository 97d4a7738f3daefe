package opcode

import "encoding/json"

// Options holds the fields that the body of any operation may have.
type Options struct {
	DryRun      bool `json:"dry_run,omitempty"`
	NoRotate    bool `json:"no_rotate,omitempty"` // do not replace the shared SSH key when a node loses its role
	RAPI        bool `json:"rapi,omitempty"`      // the request came over the network, and must not raise privileges
	IgnoreHooks bool `json:"ignore_hooks,omitempty"`
	// Revokes marks an operation as a revocation although its other fields do not show that. The master
	// sets it if, in the state at the time of submission, the operation would remove some of a person's
	// access.
	Revokes bool `json:"revokes,omitempty"`
}

// ParseOptions returns the options in an operation's body. If the body cannot be parsed, the result has
// RAPI set, so that the restrictions for remote requests apply.
func ParseOptions(body json.RawMessage) Options {
	var o Options
	if json.Unmarshal(body, &o) != nil {
		return Options{RAPI: true}
	}
	return o
}
