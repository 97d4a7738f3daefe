package noded

import (
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	"rolekey/internal/audit"
	"rolekey/internal/testing/suite"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// TestG4RemovalWhileDown: a node that missed a removal ends the person's idle connection,
// although the file of a colleague's killed sshd makes it doubtful, and audits that.
func TestG4RemovalWhileDown(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	w, h, d := administered(t, included, "alice", "bob")
	id := h.member().id.Node
	w.admins(admin(d, "alice"), admin(d, "bob"))
	w.mustPush(id)
	h.stop()
	alice := d.Login(office, "alice")
	alice.Alive()
	if session, err := d.Login(office, "bob").NewSession(); err == nil {
		_ = session.Run("kill -9 $PPID")
	}
	w.admins(admin(d, "bob"))
	h.up()
	w.mustPush(id)
	if !alice.Dies() {
		t.Fatal("the connection goes on")
	}
	h.stop()
	log, key := readAudit(t, h.cfg.Paths.NodedAudit()), sshkeys.Fingerprint(d.Public("alice"))
	if ended := linesOf(log, audit.SessionsEnded); !slices.ContainsFunc(ended, func(l auditLine) bool {
		return l.Before["possible_person"] == "alice" && l.Before["possible_key"] == key
	}) {
		t.Errorf("ended: %+v", ended)
	}
	if changed := linesOf(log, audit.PersonChanged); len(changed) != 3 || changed[2].Target != "alice" || changed[2].Before["key1"] != key {
		t.Errorf("changes of people: %+v", changed)
	}
}

// TestG4DisabledLineEndsConnections: a connection that a line of somebody else let in after
// the removal is reported, and ends when that line is disabled.
func TestG4DisabledLineEndsConnections(t *testing.T) {
	t.Parallel()
	w, h, d := administered(t, included, "alice", "bob")
	id, key := h.member().id.Node, sshkeys.Fingerprint(d.Public("alice"))
	for _, people := range [][]candmap.Person{{admin(d, "alice"), admin(d, "bob")}, {admin(d, "bob")}} {
		w.admins(people...)
		w.mustPush(id)
	}
	h.stop() // so that no sweep is under way
	h.up()
	w.mustPush(id)
	h.appendKeys(string(ssh.MarshalAuthorizedKey(d.Keys["alice"].PublicKey())))
	alice := d.LoginUnpaused(office, "alice")
	alice.Runs(stays)
	if r := h.member().reportLogins(t.Context()); len(r.Connections) != 1 || r.Connections[0].Key != key {
		t.Errorf("reported: %+v", r)
	}
	var reply rpc.DisableLinesReply
	w.check(w.call(id, rpc.MethodDisableLines, "", rpc.DisableLinesRequest{Keys: []string{key}}, &reply))
	if !alice.Dies() {
		t.Errorf("the connection goes on after %+v", reply)
	}
}

func TestKillLeftoversSparesListedKeys(t *testing.T) {
	t.Parallel()
	w, h, d := administered(t, included, "alice", "bob")
	id := h.member().id.Node
	w.admins(admin(d, "bob"))
	w.mustPush(id)
	keys := []string{sshkeys.Fingerprint(d.Public("alice")), sshkeys.Fingerprint(d.Public("bob"))}
	for dryRun, problems := range map[bool]int{false: 1, true: 0} {
		var reply rpc.KillLeftoversReply
		w.check(w.call(id, rpc.MethodKillLeftovers, "", rpc.KillLeftoversRequest{Keys: keys, DryRun: dryRun}, &reply))
		if len(reply.Problems) != problems || problems > 0 && !strings.Contains(reply.Problems[0], keys[1]) {
			t.Errorf("dry run %v: %+v", dryRun, reply)
		}
	}
}

func TestComparePeople(t *testing.T) {
	one, two := audit.Values{"key1": "a"}, audit.Values{"key1": "a", "key2": "b"}
	var got []string
	for _, e := range compareAccess(audit.PersonChanged, map[string]audit.Values{"a": one, "b": one, "c": one}, map[string]audit.Values{"b": one, "c": two, "d": one}) {
		got = append(got, e.Op+" "+e.Target)
	}
	if want := []string{"removed a", "changed c", "added d"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
