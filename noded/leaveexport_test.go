package noded

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/rpc"
	"rolekey/sshkeys"
)

// TestLeaveSaysWhoseKeysGo: the preview changes nothing, and names the keys that leave then deletes.
func TestLeaveSaysWhoseKeysGo(t *testing.T) {
	t.Parallel()
	w, h, d := administered(t, included, "alice", "own")
	w.admins(admin(d, "alice"))
	w.mustPush(h.member().id.Node)
	preview := func() (r rpc.LeaveReply) {
		t.Helper()
		if err := h.local.Do(t.Context(), http.MethodGet, rpc.LocalLeave, nil, &r); err != nil {
			t.Fatal(err)
		}
		return r
	}
	if r := preview(); len(r.Kept) != 1 || len(r.Deleted) != 0 {
		t.Errorf("root has no other key: %+v", r)
	}
	h.appendKeys(string(ssh.MarshalAuthorizedKey(d.Keys["own"].PublicKey())))
	if r := preview(); len(r.Kept) != 0 || len(r.Deleted) != 1 || r.Deleted[0].Name != "alice" || refused(d, "alice") {
		t.Errorf("root has another key: %+v", r)
	}
	if r := h.mustLeave(t, rpc.LeaveRequest{Certain: true}); len(r.Deleted) != 1 || r.Deleted[0].Name != "alice" || !refused(d, "alice") {
		t.Errorf("%+v", r)
	}
}

// TestExportedLinesOutlastTheCluster: noded leaves them alone, and sshd accepts them within their limits.
func TestExportedLinesOutlastTheCluster(t *testing.T) {
	t.Parallel()
	w, h, d := administered(t, included, "alice", "bob", "carol", "dave", "erin")
	w.admins(admin(d, "alice"), admin(d, "bob"), admin(d, "carol"), admin(d, "dave"), admin(d, "erin"))
	w.mustPush(h.member().id.Node)
	var text string
	for _, p := range []sshkeys.Person{
		{Name: "alice"},
		{Name: "bob", Until: time.Now().Add(time.Hour), From: []netip.Prefix{netip.MustParsePrefix(office + "/32")}},
		{Name: "carol", From: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}},
		{Name: "dave", Until: time.Now().Add(-time.Minute)},
		{Name: "erin", Until: time.Now().Add(48 * time.Hour)},
	} {
		lines, err := p.ExportKey(d.Public(p.Name), 0)
		if err != nil {
			t.Fatal(err)
		}
		if p.Name == "erin" { // what an sshd before 9.1 reads
			lines = lines[1:]
		}
		text += strings.Join(lines, "\n") + "\n"
	}
	h.appendKeys(text)
	w.admins(admin(d, "alice"))
	w.mustPush(h.member().id.Node)
	h.mustLeave(t, rpc.LeaveRequest{Certain: true})
	if h.authorizedKeys() != text {
		t.Errorf("the file has\n%s", h.authorizedKeys())
	}
	for name, want := range map[string]bool{"alice": false, "bob": false, "carol": true, "dave": true, "erin": false} {
		if refused(d, name) != want {
			t.Errorf("%s is refused: %t", name, !want)
		}
	}
}
