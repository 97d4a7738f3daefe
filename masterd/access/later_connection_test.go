package access

import (
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// TestG4DismissalCoversNoLaterUnidentifiedConnection: the second connection is still logging in when the
// first is dismissed, so it may have used the revoked key, too.
func TestG4DismissalCoversNoLaterUnidentifiedConnection(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.take("bob")

	both := reportConnections(rpc.SSHConnection{PID: 7}, rpc.SSHConnection{PID: 8})
	first := both
	first.Logins.Connections, first.Logins.Unfinished = both.Logins.Connections[:1], both.Logins.Connections[1:]

	isShown := func() bool { return slices.ContainsFunc(w.list(), isUncertain) }
	for i, report := range []rpc.AccessReport{first, both} {
		if w.scanWith(report); !isShown() {
			t.Fatalf("connection %d is not listed: %s", i+1, summarize(w.list()))
		}

		for _, e := range w.list() {
			if isUncertain(e) {
				w.Do(state.KindRemainingDismiss, state.RemainingDismiss{IDs: append([]string{e.ID}, e.Causes...)})
			}
		}
		if isShown() {
			t.Fatalf("connection %d is listed after its dismissal", i+1)
		}
	}
}

func isUncertain(e remaining.Entry) bool { return e.Reason == remaining.Unidentified }
