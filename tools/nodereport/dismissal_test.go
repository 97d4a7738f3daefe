package nodereport

import (
	"strings"
	"testing"

	"rolekey/rpc"
)

// TestDismissalWarnsReplacedMachine: on such a machine, the command has the ID of its successor.
func TestDismissalWarnsReplacedMachine(t *testing.T) {
	got := AdviseDismissal(rpc.LeaveReply{}, "dismiss")
	if !strings.HasPrefix(got, "If another machine has replaced this one") || !strings.HasSuffix(got, "\n  dismiss\n") {
		t.Errorf("got %q, want the warning first and the command last", got)
	}
}
