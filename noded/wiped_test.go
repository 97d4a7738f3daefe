package noded

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/rpc"
)

// TestLeaveAfterAWipeDeletesAdminKeys takes away the state directory. A running noded still knows its
// cluster, and a restarted one finds the cluster's block in the key file.
func TestLeaveAfterAWipeDeletesAdminKeys(t *testing.T) {
	t.Parallel()
	for name, restarts := range map[string]bool{"running": false, "restarted": true} {
		t.Run(name, func(t *testing.T) {
			w, h, d := administered(t, included, "alice")
			w.admins(admin(d, "alice"))
			w.mustPush(h.member().id.Node)

			if restarts {
				h.stop()
			}
			if err := os.Rename(h.cfg.Paths.StateDir(), filepath.Join(h.cfg.Paths.Root, "lost")); err != nil {
				t.Fatal(err)
			}
			if restarts {
				h.up()
			}
			if refused(d, "alice") {
				t.Fatal("alice is refused before the leave, want a login")
			}

			left := h.mustLeave(t, rpc.LeaveRequest{Certain: true, DeleteAdminKeys: true})
			if len(left.Deleted) != 1 || !refused(d, "alice") || strings.Contains(h.authorizedKeys(), "rolekey:") {
				t.Errorf("got %+v, want alice's key deleted and refused; the file has\n%s", left, h.authorizedKeys())
			}
		})
	}
}
