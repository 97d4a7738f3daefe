package ops

import (
	"rolekey/internal/report/finding"
	"rolekey/masterd/access"
	"rolekey/masterd/state"
)

// DescribeNewlyKnown returns findings about the keys and secrets that a machine knows without receiving
// them, as far as the change from before to after causes that.
func DescribeNewlyKnown(before, after *state.State) finding.List {
	return access.ListNewlyKnownKeys(before, after).ListFindings().GroupByCause()
}
