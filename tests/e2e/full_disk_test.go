package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestG7MachinesFullDiskOfVoter fills the disk of one of three voters. The status says so while
// the cluster is idle. A change that needs its vote is refused at once, with the reason. Everything
// else works, also after a restart of the voter's masterd. With room on the disk, the voter recovers.
// It is then found out of inodes, and recovers again.
func TestG7MachinesFullDiskOfVoter(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	w.rest("node1", "node2", "node3")
	others := w.ListOthers(w.FindMaster())
	full, leaving := others[0], others[1]
	const data = "/var/lib/rolekey"
	w.offline(full.Name, "cp -a "+data+" /run/rolekey-disk && mount -t tmpfs -o size=8m,mode=755 tmpfs "+data+" && cp -a --sparse=always /run/rolekey-disk/. "+data+"/")
	defer w.offline(full.Name, "rm -rf /run/rolekey-disk && cp -a --sparse=always "+data+" /run/rolekey-disk && umount "+data+
		" && find "+data+" -mindepth 1 -delete && cp -a /run/rolekey-disk/. "+data+"/ && rm -rf /run/rolekey-disk")
	w.rest("node1", "node2", "node3")

	_, err := w.Sh(w.Ctx, full.Name, "sh", "-c", "cat /dev/zero >"+data+"/fill; rm -rf /run/rolekey-disk")
	w.Check(err)
	w.awaitHealth(full.Name, "cannot-store")
	w.expect(1, "no space left on device", w.FindMaster(), "", "gnt-cluster", "status")
	r := w.admin(1, "gnt-node", "modify", "-C", "no", leaving.Name)
	for _, want := range []string{full.Name, data, "no space left on device"} {
		if !strings.Contains(r.Stderr, want) {
			t.Errorf("the refusal does not name %s: %s", want, r.Stderr)
		}
	}
	w.undo("gnt-cluster remove-tags full")
	w.admin(0, "gnt-cluster", "add-tags", "full")
	w.Check(w.Kill(w.Ctx, full.Name, "masterd"))
	w.Check(w.Start(w.Ctx, full.Name))
	w.admin(0, "gnt-cluster", "remove-tags", "full")

	_, err = w.Sh(w.Ctx, full.Name, "rm", data+"/fill")
	w.Check(err)
	w.awaitHealth(full.Name, "ok")

	w.script(full.Name, "mount -o remount,nr_inodes=$(stat -f -c '%c - %d + 2' "+data+" | xargs expr) "+data)
	w.awaitHealth(full.Name, "cannot-store")
	w.expect(1, "inodes are free", w.FindMaster(), "", "gnt-cluster", "status")
	w.script(full.Name, "mount -o remount,nr_inodes=10000 "+data)
	w.awaitHealth(full.Name, "ok")

	w.WaitUntil("the voter counts again", func(ctx context.Context) error {
		r, err := w.tryAdmin("gnt-node", "modify", "-C", "no", leaving.Name)
		if err != nil {
			return err
		}
		return r.Want(0)
	})
	w.WaitUntilIdle()
}

// awaitHealth waits until the list of nodes shows the given health for a node.
func (w *world) awaitHealth(node, want string) {
	w.T.Helper()
	w.WaitUntil(node+" is "+want, func(context.Context) error {
		r, err := w.tryAdmin("gnt-node", "list", "--no-headers", "-o", "health", node)
		if got := strings.TrimSpace(r.Stdout); err == nil && got != want {
			return fmt.Errorf("its health is %q", got)
		}
		return err
	})
}

// offline runs a script on a machine while its daemons are stopped.
func (w *world) offline(node, script string) {
	w.T.Helper()
	for _, daemon := range []string{"masterd", "noded"} {
		w.Check(w.Kill(w.Ctx, node, daemon))
	}
	r, err := w.Sh(w.Ctx, node, "sh", "-c", script)
	w.Check(err)
	w.Check(r.Want(0))
	w.Check(w.Start(w.Ctx, node))
}
