package ops

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/lists"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// maxTakenShown is how many of the names, organizations and uses that a grant loses a warning spells out.
const maxTakenShown = 10

// describeNarrowed returns a warning for each grant from whose certificates the change between the two
// states takes a name, an organization or a use. A node's new name or address causes no warning.
func describeNarrowed(s, next *state.State, now time.Time) (warnings []string) {
	taken := map[string][]grants.Right{}
	for _, n := range next.ListNarrowedSince(s, now) {
		if !n.IsRoutine {
			taken[n.Grant] = lists.AppendNew(taken[n.Grant], n.Taken...)
		}
	}

	const outcome = "gnt-cluster remaining lists them, and they are revoked when their service is confirmed to use the new one"
	for _, grant := range slices.Sorted(maps.Keys(taken)) {
		rights := safetext.JoinItems(grants.DescribeRights(taken[grant]), maxTakenShown, ", ")
		warnings = append(warnings, fmt.Sprintf("grant %s: the earlier certificates still have %s. %s", grant, rights, outcome))
	}
	return warnings
}
