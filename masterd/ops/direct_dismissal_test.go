package ops

import (
	"slices"
	"testing"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// The ID of such an entry changes when one of its sessions ends, which must not bring the others back.
func TestDismissalOfProcessesStoresTheirSessions(t *testing.T) {
	list := remaining.List{{ID: "a", Reason: remaining.LeftRunning, Severity: remaining.Waiting, Causes: []string{"session-1", "session-2"}}}
	if got, err := resolveDismissal(new(state.State), list, "a"); err != nil || !slices.Equal(got, []string{"a", "session-1", "session-2"}) {
		t.Errorf("the state stores %q, %v", got, err)
	}
}
