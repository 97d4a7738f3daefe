package e2e

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"rolekey/internal/paths"
	"rolekey/seal/tpm/tpmtest"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestMachinesUnlockWithTPM: an enrolled node needs nobody after a reboot, whatever has changed its
// lock key. tests/systems/tpm does the same with systemd and swtpm.
func TestMachinesUnlockWithTPM(t *testing.T) {
	suite.Require(t, suite.Slow)
	requireCluster(t)
	ctx, cancel := context.WithTimeout(context.Background(), 3*limit)
	t.Cleanup(cancel)
	c, err := lab.Up(ctx, lab.Config{Nodes: 2, Isolation: lab.IsolationNetns, Dir: t.TempDir(), CandidatePoolSize: 2, MapLease: lease})
	skipWithoutMachines(t, err)
	t.Cleanup(func() {
		if err := c.Down(context.Background()); err != nil {
			t.Error(err)
		}
	})
	w := open(t, c.Dir())
	master, n := w.FindNode("node1"), w.FindNode("node2")
	// The helper runs outside the node, where only some folders of its /etc can be seen.
	w.script(n.Name, "mkdir -m 700 /etc/rolekey/credstore; rm -rf /etc/credstore.encrypted; ln -s rolekey/credstore /etc/credstore.encrypted")
	w.Check(os.Symlink("rolekey/credstore", n.File("/etc/credstore.encrypted")))
	chip := tpmtest.Start(t, paths.Layout{Root: n.File("/")})
	expect := func(node, script, want string) {
		t.Helper()
		w.WaitUntil(script+" says "+want, func(ctx context.Context) error {
			r, err := w.Sh(ctx, node, "sh", "-c", script)
			if err == nil && !strings.Contains(r.Stdout+r.Stderr, want) {
				err = errors.New(r.Stdout + r.Stderr)
			}
			return err
		})
	}
	reboot := func() { // of masterd only: stopping the node would undo the change of its /etc
		t.Helper()
		w.Check(errors.Join(c.Kill(w.Ctx, n.Name, lab.Masterd), os.RemoveAll(n.File("/run/rolekey/lock.key")), c.Start(w.Ctx, n.Name)))
		expect(master.Name, "gnt-cluster verify", "unlock themselves with their TPM: node2")
		w.WaitUntilIdle()
	}
	const enroll = "gnt-cluster unlock --enroll-tpm"
	expect(n.Name, enroll, "autolock is off")
	w.script(master.Name, `for name in alice bob carol; do
	ssh-keygen -q -t ed25519 -N "" -f /root/$name
	gnt-cluster admin add $name --recipient @/root/$name.pub
done
gnt-cluster modify --autolock=yes --identity /root/alice
gnt-cluster unlock --enroll-tpm node2
gnt-cluster admin remove bob`)
	reboot()

	w.script(master.Name, "gnt-node modify --force --master-candidate=no node2")
	expect(n.Name, enroll, "no master candidate")
	w.script(master.Name, "gnt-node modify --master-candidate=yes node2")
	reboot()

	chip.SetFault(func(context.Context, string) error { return errors.New("I/O error") })
	if out := w.script(master.Name, "gnt-cluster admin remove carol 2>&1"); !strings.Contains(out, "WARNING: node2.example: the TPM does not unlock") {
		t.Errorf("the removal says %s", out)
	}
	expect(master.Name, "gnt-cluster verify", "Its TPM does not unlock it")
	chip.SetFault(nil)
	w.script(n.Name, enroll)
	reboot()
}
