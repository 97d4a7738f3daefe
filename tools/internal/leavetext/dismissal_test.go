package leavetext

import (
	"strings"
	"testing"

	"rolekey/rpc"
)

// TestDismissalWarnsReplacedMachine: on such a machine, the command has the ID of its successor.
func TestDismissalWarnsReplacedMachine(t *testing.T) {
	if got, want := AdviseDismissal(rpc.LeaveReply{}, "dismiss"), "  dismiss\nIf another machine has replaced this one"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}
