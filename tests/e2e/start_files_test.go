package e2e

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestMachinesLostKeyrings: all candidates of a cluster with autolock lose their keyring, and
// masterd, which is not root, cannot read some files. After the remedies, a reboot loses nothing.
func TestMachinesLostKeyrings(t *testing.T) {
	suite.Require(t, suite.Systems)
	w := startLockable(t, 2, 2)
	master, n := w.FindNode("node1"), w.FindNode("node2")
	w.script(master.Name, `ssh-keygen -q -t ed25519 -N "" -f /root/alice
gnt-cluster admin add alice --recipient @/root/alice.pub
gnt-cluster modify --autolock=yes --identity /root/alice`)
	w.VerifyCluster()

	w.script(master.Name, "cd /var/lib/rolekey/masterd; rm keyring; chown root raft.db")
	w.script(n.Name, "cd /var/lib/rolekey/masterd; rm -r keyring unlock; chown root signing.key")
	out := w.WantExit(1, master.Name, "gnt-cluster", "verify", "--json").Stdout
	for _, want := range []string{"keyring", "signing.key", "gnt-cluster backup", "masterd's user"} {
		if !strings.Contains(out, want) || strings.Contains(out, "systemctl restart") {
			t.Errorf("verify says %s, want %q and no restart", out, want)
		}
	}

	w.script(master.Name, `gnt-cluster backup /root/backup --recipient "$(cat /root/alice.pub)"
chown --reference /var/lib/rolekey/masterd /var/lib/rolekey/masterd/raft.db
gnt-cluster verify --repair`)
	w.Check(w.Kill(w.Ctx, master.Name, "masterd"))
	w.Check(w.Start(w.Ctx, master.Name))
	w.WaitUntilIdle()

	w.Check(w.Stop(w.Ctx, n.Name))
	w.Check(os.Remove(n.File("/run/rolekey/lock.key"))) // as a reboot does
	w.Check(w.Start(w.Ctx, n.Name))
	w.WaitUntil("a reboot locks", func(ctx context.Context) error {
		r, err := w.Sh(ctx, n.Name, "noded", "status")
		if err == nil && !strings.Contains(r.Stdout, "is locked") {
			err = errors.New(r.Stdout + r.Stderr)
		}
		return err
	})

	w.script(n.Name, "noded check | grep 'ok: start'")
	w.script(master.Name, "gnt-cluster unlock node2 --identity /root/alice")
	w.VerifyCluster()
}
