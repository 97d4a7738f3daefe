package verify

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/rpc"
)

// buggyLocks panics in the goroutine that asks a node.
type buggyLocks struct{ *field }

func (buggyLocks) Lock(context.Context, cluster.NodeID, rpc.LockRequest) (rpc.LockReply, error) {
	panic("a bug")
}

// A check that panics is an error, and the later checks run.
func TestPanicFailsOneCheck(t *testing.T) {
	f := lockedField(t)
	var said string
	report, err := Run(t.Context(), buggyLocks{f}, f.view, json.RawMessage(f.opts), func() time.Time { return f.lab.Now }, func(line string) { said += line + "\n" })
	_, after, found := strings.Cut(said, "internal error in verify/contain_test.go")
	if err != nil || report.OK() || len(report.Findings) != 1 || !found || !strings.Contains(after, "* Verifying") {
		t.Errorf("%v:\n%s", err, said)
	}
}
