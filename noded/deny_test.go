package noded

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

func TestMayBeDenied(t *testing.T) {
	d := rpc.Denial{Keys: []string{"bob"}, Since: time.Unix(1000, 0)}
	before, after := d.Since.Add(-time.Minute), d.Since.Add(time.Minute)
	for _, c := range []struct {
		connection rpc.SSHConnection
		want       bool
	}{
		{rpc.SSHConnection{Since: before, Key: "bob"}, true},
		{rpc.SSHConnection{Since: after, Key: "bob"}, true},
		{rpc.SSHConnection{Since: after, Possible: []string{"alice", "bob"}}, true},
		{rpc.SSHConnection{Since: before}, true},
		{rpc.SSHConnection{Since: after}, false},
		{rpc.SSHConnection{Since: before, Key: "alice"}, false},
		{rpc.SSHConnection{Since: before, Possible: []string{"alice", "carol"}}, false},
		{rpc.SSHConnection{Since: before, Method: "password"}, false},
	} {
		if got := mayBeDenied(c.connection, d); got != c.want {
			t.Errorf("%+v: got %t", c.connection, got)
		}
	}
}

// deny posts a request, and returns the problems of the reply.
func (h *host) deny(r rpc.DenyRequest) string {
	h.t.Helper()
	var reply rpc.DenyReply
	if err := h.post(rpc.LocalDeny, r, &reply); err != nil {
		h.t.Fatalf("%+v: %v", r, err)
	}
	return strings.Join(reply.Problems, "\n")
}

// TestG4UndoWithoutAMaster: after a restart without news the undo lets a person in again, or says why
// not. A person who is shut out does not count for the guard.
func TestG4UndoWithoutAMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	w, h, d := administered(t, included, "alice", "bob")
	w.admins(admin(d, "alice"), admin(d, "bob"))
	w.mustPush(h.member().id.Node)
	deny, undo := rpc.DenyRequest{Name: "alice"}, rpc.DenyRequest{Name: "alice", Undo: true}
	for _, restart := range []bool{false, true} {
		h.up()
		if h.deny(deny); !refused(d, "alice") {
			t.Fatal("alice is not denied")
		}
		if restart {
			h.up()
		}
		if problems := h.deny(undo); problems != "" || refused(d, "alice") || h.member().trust().Fresh {
			t.Fatalf("restart %t: problems %q, or alice is refused, or the node has heard news", restart, problems)
		}
	}

	h.deny(deny)
	h.stop()
	notes, _ := filepath.Glob(filepath.Join(d.Dir, ".*-denied"))
	if len(notes) != 1 || os.Remove(notes[0]) != nil { // as after a denial by release 0.3.0
		t.Fatalf("notes %q", notes)
	}
	h.up()
	if problems := h.deny(undo); !strings.Contains(problems, "hears from the master") || !refused(d, "alice") {
		t.Errorf("without the note: %q", problems)
	}
	if err := h.post(rpc.LocalDeny, rpc.DenyRequest{Name: "bob"}, &rpc.DenyReply{}); cluster.CodeOf(err) != cluster.CodeConflict || refused(d, "bob") {
		t.Errorf("the denial of the last person: %v", err)
	}
	if h.push(w); refused(d, "alice") {
		t.Error("alice is refused although the node has heard from the master")
	}
}
