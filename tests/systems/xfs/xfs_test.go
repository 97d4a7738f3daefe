package xfs

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

//testsum:alone these tests start real daemons
//testsum:noquick

func TestMain(m *testing.M) {
	lab.Main(nil)
	os.Exit(m.Run())
}

// world is a cluster with a private mount namespace.
type world struct {
	*kit.World
	root string // the prefix under which this process sees the files of that namespace
}

func startWorld(t *testing.T, nodes int) *world {
	suite.Require(t, suite.Systems)
	suite.RequirePrivilege(t, suite.RootNamespaces)
	suite.RequirePrograms(t, "mkfs.xfs", "mkfs.ext4")
	checkout.RequireSSHD(t)

	t.TempDir() // the first call registers the removal of the images, which must follow the cluster's end
	ctx := context.WithoutCancel(t.Context())
	c, err := lab.Up(ctx, lab.Config{Nodes: nodes, CandidatePoolSize: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Down(ctx); err != nil {
			t.Error(err)
		}
	})

	state, err := c.State(ctx)
	if err != nil || !state.Namespaces {
		t.Fatalf("the cluster has no namespaces (error: %v)", err)
	}
	return &world{kit.OpenWorld(ctx, t, c.Dir(), time.Minute), fmt.Sprintf("/proc/%d/root", state.Holder)}
}

// runScript runs a shell script in the cluster's namespaces.
func (w *world) runScript(script string, args ...string) {
	w.T.Helper()
	r, err := w.Exec(w.Ctx, "", append([]string{"sh", "-ec", script, "sh"}, args...)...)
	if err != nil || r.Code != 0 {
		w.T.Fatalf("%s: exit code %d, %v: %s", script, r.Code, err, r.Stderr)
	}
}

// runForFolders runs a script for each folder that the nodes keep on the disk. $1 is its path on the
// node, and $2 its path on the disk.
func (w *world) runForFolders(d *disk, script string) {
	w.T.Helper()
	for _, n := range w.ListNodes() {
		for _, dir := range []string{"root", "etc/ssh", "var/lib"} {
			w.runScript(script, n.File(dir), filepath.Join(d.mountPoint, n.Short()+"-"+filepath.Base(dir)))
		}
	}
}

var nodeNames = []string{"node1", "node2", "node3"}

// cutPower cuts the power of all nodes, and starts them again.
func (w *world) cutPower(d *disk) {
	// Syncing one file commits the journal, with the names of the unsynced files but not their content.
	w.runScript(`cd "$1"; echo text >new; mv new unsynced; echo text >>synced; sync synced`, d.mountPoint)
	w.Check(d.shutDown(w.root + d.mountPoint))
	for _, name := range nodeNames {
		w.Check(w.Kill(w.Ctx, name, lab.All))
	}

	w.runForFolders(d, `umount "$1"`)
	w.runScript(`umount "$2"; mount -o loop "$1" "$2"`, d.image, d.mountPoint)
	w.runScript(`cd "$1"; test -s synced; test ! -s unsynced`, d.mountPoint) // the cut has lost data

	w.runForFolders(d, `mount --bind "$2" "$1"`)
	w.Check(w.Start(w.Ctx, nodeNames...))
}

const ownLine = "# a line of the administrator"

func (w *world) wantOwnLines(after string) {
	for _, n := range w.ListNodes() {
		for _, path := range []string{n.AuthorizedKeys(), n.KnownHosts()} {
			if text, err := os.ReadFile(w.root + path); !strings.Contains(string(text), ownLine) {
				w.T.Errorf("after %s and a cut, %s lacks the administrator's line (error: %v)", after, path, err)
			}
		}
	}
}

// TestG8PowerCut: a cut right after a change takes no line of the administrator, and verify stays clean.
func TestG8PowerCut(t *testing.T) {
	w := startWorld(t, len(nodeNames))
	w.RunOnMaster("gnt-node", "promote", "node2")
	w.RunOnMaster("gnt-node", "remove", "node3")
	w.WantExit(0, "node3", "noded", "leave", "--yes")

	d := w.makeDisk("mkfs.xfs")
	w.Check(w.Stop(w.Ctx, nodeNames...))
	for _, n := range w.ListNodes() {
		w.runScript(`echo "$1" | tee -a "$2" "$3"`, ownLine, n.AuthorizedKeys(), n.KnownHosts())
	}
	w.runForFolders(d, `cp -a "$1" "$2"; mount --bind "$2" "$1"`)
	w.Check(w.Start(w.Ctx, nodeNames...))
	w.WaitUntilIdle()

	cutAfter := func(name string, change func()) {
		w.runScript(`sync -f "$1"`, d.mountPoint)
		change()
		w.cutPower(d)
		w.wantOwnLines(name)
		w.VerifyCluster()
	}

	cutAfter("a join", func() {
		token := w.RunOnMaster("gnt-node", "add", w.FindNode("node3").Name)
		joined, err := w.Feed(w.Ctx, "node3", token, "noded", "join", "-")
		w.Check(err)
		w.Check(joined.Want(0))
		w.WaitUntilIdle()
	})
	cutAfter("a demotion", func() { w.RunOnMaster("gnt-node", "demote", "node2") })
	cutAfter("a grant", func() {
		file := filepath.Join(t.TempDir(), "grants.toml")
		w.Check(os.WriteFile(file, []byte("[grant.token]\nto = [\"all\"]\nsecret = \"token\"\n"), 0o600))
		w.RunOnMaster("sh", "-c", "echo value | gnt-cluster secret set token")
		w.RunOnMaster("gnt-cluster", "grants", "apply", file)
		w.WaitUntilIdle()
	})
}
