package noded

import (
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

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
	h.stop() // so that no cleanup pass is under way
	h.up()
	w.mustPush(id)
	h.appendKeys(string(ssh.MarshalAuthorizedKey(d.Keys["alice"].PublicKey())))
	alice := d.LoginUnpaused(office, "alice")
	alice.Runs(stays)
	if r := h.member().logins.Report(t.Context()); len(r.Connections) != 1 || r.Connections[0].Key != key {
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
