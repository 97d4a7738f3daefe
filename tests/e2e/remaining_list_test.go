package e2e

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"rolekey/internal/report/remaining"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// readRemaining runs a command with --json, and returns its list of remaining access.
func (w *world) readRemaining(code int, command string) remaining.List {
	w.T.Helper()
	var out struct{ Remaining remaining.List }
	r := w.WantExit(code, w.FindMaster(), strings.Fields(command+" --json")...)
	w.Check(json.Unmarshal([]byte(r.Stdout), &out))
	if out.Remaining == nil {
		w.T.Fatalf("%s has no list:\n%s", command, r.Stdout)
	}
	return out.Remaining.SelectHolder(remaining.Holder{Kind: remaining.Person, Name: "dora"})
}

// TestRemainingIsDismissed: the command and verify show the same entry for an offline node. Root
// dismisses it, and the audit log keeps its text.
func TestRemainingIsDismissed(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	w.hire("dora")
	w.Check(w.Kill(w.Ctx, "node5", lab.Noded))
	w.admin(3, "gnt-cluster", "admin", "remove", "dora", "--yes-do-it")
	open := w.readRemaining(3, "gnt-cluster remaining")
	if len(open) != 1 || open[0].Until == nil {
		t.Fatalf("%v", open)
	}
	says(t, w.admin(1, "gnt-cluster", "remaining", "dismiss", open[0].ID).Stderr, "cannot be dismissed")

	w.admin(0, "gnt-node", "modify", "-O", "yes", "node5")
	t.Cleanup(func() {
		w.Check(w.Start(w.Ctx, "node5"))
		w.WaitUntilIdle()
		w.admin(0, "gnt-node", "modify", "-O", "no", "node5")
	})
	list := w.readRemaining(3, "gnt-cluster remaining")
	if verified := w.readRemaining(0, "gnt-cluster verify"); len(list) != 1 || !reflect.DeepEqual(list, verified) {
		t.Fatalf("the command has %v, and verify %v", list, verified)
	}
	says(t, w.admin(3, "gnt-cluster", "remaining").Stdout, "gnt-cluster remaining dismiss "+list[0].ID)
	w.admin(0, "gnt-cluster", "remaining", "dismiss", list[0].ID)
	w.audited(w.FindNode(w.FindMaster()), "masterd", "the dismissal", func(a auditLine) bool {
		return a.Op == "remaining-dismiss" && strings.Contains(a.Before[list[0].ID], "person dora may still work on node5")
	})
	w.admin(0, "gnt-cluster", "admin", "remove", "dora")
	w.rest("node1", "node2", "node3")
}
