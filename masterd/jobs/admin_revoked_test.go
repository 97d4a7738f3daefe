package jobs

import (
	"strings"
	"testing"
)

// TestAdminIsWarnedOfRevokedKey: a revoked key can be given again, and the job says whose it was.
func TestAdminIsWarnedOfRevokedKey(t *testing.T) {
	w := newWorld(t, 2, 1)
	key := personalKey(t)
	const revoked = " was revoked from "
	w.runAdmin(t, "alice", `"new":true,"ssh":`+keyJSON(t, personalKey(t)))
	if log := w.runAdmin(t, "eve", `"new":true,"ssh":`+keyJSON(t, key)); strings.Contains(log, revoked) {
		t.Errorf("a new key:\n%s", log)
	}
	w.runAdmin(t, "eve", `"remove":true`)
	for _, c := range [][2]string{
		{"eve", `"dry_run":true,"new":true,"ssh":`},
		{"alice", `"dry_run":true,"add_ssh":`},
		{"mallory", `"new":true,"ssh":`},
	} {
		if log := w.runAdmin(t, c[0], c[1]+keyJSON(t, key)); !strings.Contains(log, "gets this access: the SSH key "+key.Fingerprint()+revoked+"eve at 2") {
			t.Errorf("%s:\n%s", c, log)
		}
	}
	if log := w.runAdmin(t, "mallory", `"new":true,"ssh":`+keyJSON(t, key)); strings.Contains(log, revoked) {
		t.Errorf("a key that the person has:\n%s", log)
	}
}
