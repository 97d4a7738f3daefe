package opcode

import "encoding/json"

// Options are the members that every operation may have.
type Options struct {
	DryRun      bool `json:"dry_run,omitempty"`
	NoRotate    bool `json:"no_rotate,omitempty"` // a loss of role leaves the shared SSH key as it is
	RAPI        bool `json:"rapi,omitempty"`      // the request came over the network, and must not raise privileges
	IgnoreHooks bool `json:"ignore_hooks,omitempty"`
	// Revokes is set by the master if the operation takes access from a person in the state in which it
	// is submitted, and its form does not show that. Releases up to 0.3.0 ignore it.
	Revokes bool `json:"revokes,omitempty"`
}

// ParseOptions reads the options of an operation. One that cannot be read counts as remote.
func ParseOptions(body json.RawMessage) Options {
	var o Options
	if json.Unmarshal(body, &o) != nil {
		return Options{RAPI: true}
	}
	return o
}
