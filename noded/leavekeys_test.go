package noded

import (
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

func (h *host) mustLeave(t *testing.T, r rpc.LeaveRequest) (reply rpc.LeaveReply) {
	t.Helper()
	if err := h.post(rpc.LocalLeave, r, &reply); err != nil {
		t.Fatal(err)
	}
	return reply
}

// TestLeaveKeepsRootsLastKey: alice can log in until her lease ends, or until root deletes her key.
func TestLeaveKeepsRootsLastKey(t *testing.T) {
	t.Parallel()
	w, h, d := administered(t, included, "alice")
	w.admins(admin(d, "alice"))
	w.mustPush(h.member().id.Node)
	left := h.mustLeave(t, rpc.LeaveRequest{Certain: true})
	if len(left.Kept) != 1 || !left.NoOwnKey || left.File != h.cfg.SSH.AuthorizedKeys {
		t.Fatalf("%+v", left)
	}
	if k := left.Kept[0]; k.Name != "alice" || k.Fingerprint != sshkeys.Fingerprint(d.Public("alice")) || time.Until(k.Until).Round(24*time.Hour) != 30*24*time.Hour {
		t.Errorf("%+v", k)
	}
	if refused(d, "alice") || strings.Count(h.authorizedKeys(), " rolekey:") != 1 {
		t.Errorf("alice is locked out, or a node's key is left:\n%s", h.authorizedKeys())
	}

	again := rpc.LeaveRequest{DeleteAdminKeys: true}
	if left = h.mustLeave(t, again); !left.NoOwnKey || len(left.Kept) > 0 || h.authorizedKeys() != "" || !refused(d, "alice") {
		t.Errorf("%+v, and the file has\n%s", left, h.authorizedKeys())
	}
	wantCode(t, "nothing is left to delete", h.post(rpc.LocalLeave, again, nil), cluster.CodeNoMap)
}

// TestLeaveWithAKeyOfRoot: the administrators' keys go if sshd accepts another one.
func TestLeaveWithAKeyOfRoot(t *testing.T) {
	t.Parallel()
	w, h, d := administered(t, included, "alice", "own")
	w.admins(admin(d, "alice"))
	w.mustPush(h.member().id.Node)
	own := string(ssh.MarshalAuthorizedKey(d.Keys["own"].PublicKey()))
	h.appendKeys(own)
	if left := h.mustLeave(t, rpc.LeaveRequest{Certain: true}); left.NoOwnKey || h.authorizedKeys() != own || refused(d, "own") {
		t.Errorf("%+v, and the file has\n%s", left, h.authorizedKeys())
	}
}
