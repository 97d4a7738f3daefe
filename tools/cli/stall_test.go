package cli

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/rapi/wire"
)

// TestStallEndsWaitingCommand: changes stop after the master has accepted a removal.
func TestStallEndsWaitingCommand(t *testing.T) {
	m := newMachine(t)
	m.b = startTeam(t).b
	api := rapi.New(m.b, m.b.Now)
	var refusals atomic.Int32
	rapitest.ServeUnix(t, m.at.MasterdSock(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/wait") && r.URL.Path != "/2/status" {
			api.ServeHTTP(w, r)
			return
		}
		refusals.Add(1)
		refuse(w, wire.Error{Reason: cluster.CodeNoQuorum, Message: "the disks", Hint: "free them", Node: "node1", ChangesStopped: true})
	}))

	r := m.script(Cluster, "admin", "remove", "carol")
	for _, want := range []string{"the disks", "free them", "may still run later", "noded deny carol\n"} {
		if r.code != ExitNoQuorum || !strings.Contains(r.err, want) {
			t.Errorf("got %+v, want exit code %d and %q", r, ExitNoQuorum, want)
		}
	}
	if got := refusals.Load(); got != 1 {
		t.Errorf("got %d attempts to wait, want 1", got)
	}

	m.wantStatus(ExitNoQuorum, finding.Error, "Changes have stopped")
}
