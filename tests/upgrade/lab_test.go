package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/suite"
	"rolekey/tools/cli"
)

//testsum:long these tests start real daemons

// limit bounds every wait, on a machine that has other things to do.
const limit = 90 * time.Second

// lab is a cluster that a release's devcluster holds, and whose
// nodes run the build that a file in their folder names.
type lab struct {
	t              *testing.T
	dir, wrap      string
	oldBin, newBin string
	nodes          int
	from           Release // whose programs are in oldBin
	person         *person // who can open backups and unlock candidates
}

// up brings a cluster of a release up; the zero Release stands for this checkout.
func up(t *testing.T, from Release, nodes int) *lab {
	t.Helper()
	c := prepareLab(t, from, nodes)
	c.bringUp()
	return c
}

func prepareLab(t *testing.T, from Release, nodes int) *lab {
	t.Helper()
	suite.Require(t, suite.Slow)
	checkout.RequireSSHD(t)
	t.Parallel()
	c := &lab{t: t, newBin: checkout.Programs.MustBuild(t), nodes: nodes, from: from}
	if c.oldBin = c.newBin; from.Version != "" {
		c.oldBin = Programs(t, top(t), from.Version)
	}
	base, err := os.MkdirTemp("", "upgrade-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(base) })
	if err := os.Chmod(base, 0o755); err != nil {
		t.Fatal(err)
	}
	c.dir, c.wrap = filepath.Join(base, "c"), filepath.Join(base, "bin")
	c.person = c.newPerson()
	c.writeWrappers()
	return c
}

// top returns the folder of this checkout.
func top(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// writeWrappers writes programs that run the build that the node's folder
// names; without such a file the one in oldBin.
func (c *lab) writeWrappers() {
	c.t.Helper()
	if err := os.MkdirAll(c.wrap, 0o755); err != nil {
		c.t.Fatal(err)
	}
	// A child of another test would inherit the open file, and running it would fail with ETXTBSY.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	for _, p := range programs {
		script := fmt.Sprintf("#!/bin/sh\nbin='%s'\n[ ! -f \"$ROLEKEY_ROOT/release\" ] || read -r bin <\"$ROLEKEY_ROOT/release\"\nexec \"$bin/%s\" \"$@\"\n", c.oldBin, p)
		if err := os.WriteFile(filepath.Join(c.wrap, p), []byte(script), 0o755); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *lab) bringUp(more ...string) {
	c.t.Helper()
	args := []string{"up", "--nodes", fmt.Sprint(c.nodes), "--candidate-pool-size", "3", "--map-lease", "10s", "--bin", c.wrap, "--dir", c.dir}
	out, err := c.run(append(args, more...)...)
	if err != nil {
		c.t.Fatalf("bring the cluster up: %v\n%s", err, out)
	}
	c.t.Cleanup(func() {
		if c.t.Failed() {
			c.showLogs()
		}
		if out, err := exec.Command(filepath.Join(c.oldBin, "devcluster"), "down", "--purge", "--dir", c.dir).CombinedOutput(); err != nil {
			c.t.Errorf("take the cluster down: %v\n%s", err, out)
		}
	})
}

// bringUpWithRecoveryKey is bringUp for a cluster whose recovery key bob can decrypt.
func (c *lab) bringUpWithRecoveryKey() {
	c.t.Helper()
	c.bringUp("--init-arg=--recovery-recipient", "--init-arg="+c.person.identity.Recipient().String())
}

// run runs the release's devcluster.
func (c *lab) run(args ...string) (string, error) { return c.runWith(c.oldBin, "", args...) }

// runWith runs the devcluster in the folder bin with a standard input.
func (c *lab) runWith(bin, input string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(bin, "devcluster"), args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// cluster does something to a node.
func (c *lab) cluster(what, node string) error {
	out, err := c.run(what, "--dir", c.dir, node)
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", what, node, err, strings.TrimSpace(out))
	}
	return nil
}

func (c *lab) must(what, node string) {
	c.t.Helper()
	if err := c.cluster(what, node); err != nil {
		c.t.Fatal(err)
	}
}

// release says which build a node runs from its next start on.
func (c *lab) release(node, bin string) {
	c.t.Helper()
	if err := os.WriteFile(filepath.Join(c.root(node), "release"), []byte(bin+"\n"), 0o644); err != nil {
		c.t.Fatal(err)
	}
}

// root is the folder of a node that stands for its file system.
func (c *lab) root(node string) string {
	c.t.Helper()
	for _, at := range []string{filepath.Join(c.dir, node, "root"), filepath.Join(c.dir, node)} {
		if _, err := os.Stat(filepath.Join(at, "etc/rolekey")); err == nil {
			return at
		}
	}
	c.t.Fatalf("%s has no directory", node)
	return ""
}

// on runs a command on a node.
func (c *lab) on(node string, args ...string) (string, error) { return c.pipe("", node, args...) }

// pipe runs a command on a node, with a standard input. It uses the devcluster of this checkout. Those of
// releases up to 0.9.0 end their request with a line break, which can reach the command as signal 10.
func (c *lab) pipe(input, node string, args ...string) (string, error) {
	cmd := append([]string{"exec", "--dir", c.dir, node, "--"}, args...)
	out, err := c.runWith(c.newBin, input, cmd...)
	if err != nil {
		return out, fmt.Errorf("on %s: %s: %w: %s", node, strings.Join(args, " "), err, strings.TrimSpace(out))
	}
	return out, nil
}

// master is the short name of the node that a running one takes for the master.
func (c *lab) master() string {
	for i := 1; i <= c.nodes; i++ {
		if out, err := c.on(fmt.Sprintf("node%d", i), "gnt-cluster", "getmaster"); err == nil {
			name, _, _ := strings.Cut(strings.TrimSpace(out), ".")
			return name
		}
	}
	return ""
}

func (c *lab) onMaster(args ...string) (string, error) {
	m := c.master()
	if m == "" {
		return "", errors.New("no node knows of a master")
	}
	return c.on(m, args...)
}

// try runs a command on the master.
func (c *lab) try(args ...string) error {
	_, err := c.onMaster(args...)
	return err
}

// wants runs a command that must succeed on the master. It gives the command again only while there
// is no master to decide.
func (c *lab) wants(args ...string) {
	c.t.Helper()
	c.await(strings.Join(args, " "), func() error { return c.failIfRefused(c.try(args...)) })
}

// wantPendingIf is like wants, but the command must exit with 3 if isPending is true.
func (c *lab) wantPendingIf(isPending bool, args ...string) {
	c.t.Helper()
	if !isPending {
		c.wants(args...)
		return
	}
	c.await(strings.Join(args, " "), func() error {
		err := c.try(args...)
		if err == nil {
			c.t.Fatalf("%s exits with 0, want %d", strings.Join(args, " "), cli.ExitPending)
		}
		return c.failIfRefused(committed(err))
	})
}

// failIfRefused ends the test at a refusal, and returns any other error.
func (c *lab) failIfRefused(err error) error {
	c.t.Helper()
	if isRefusal(err) {
		c.t.Fatal(err)
	}
	return err
}

// isRefusal reports whether a command failed for a reason that waiting does not end.
func isRefusal(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	return ok && !slices.Contains([]int{cli.ExitNoQuorum, cli.ExitNotMaster}, exit.ExitCode()) &&
		!strings.Contains(err.Error(), "Cannot communicate") && !strings.Contains(err.Error(), "try again in a moment")
}

// shows runs a command on the master until it succeeds and prints all of want.
func (c *lab) shows(command string, want ...string) {
	c.t.Helper()
	c.await(command, func() error {
		out, err := c.onMaster(strings.Fields(command)...)
		return cmp.Or(err, lacks(out, want...))
	})
}

// lacks returns an error unless text contains all of want.
func lacks(text string, want ...string) error {
	for _, w := range want {
		if !strings.Contains(text, w) {
			return fmt.Errorf("%q is not in:\n%s", w, text)
		}
	}
	return nil
}

// read returns a file of a node; "" if it is missing.
func (c *lab) read(node, path string) string {
	text, _ := os.ReadFile(filepath.Join(c.root(node), path))
	return string(text)
}

// write writes a file of a node.
func (c *lab) write(node, path, text string) {
	c.t.Helper()
	if err := os.WriteFile(filepath.Join(c.root(node), path), []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

// remove removes a file or a folder of a node.
func (c *lab) remove(node, path string) {
	c.t.Helper()
	if err := os.RemoveAll(filepath.Join(c.root(node), path)); err != nil {
		c.t.Fatal(err)
	}
}

// The logs of a node.
const (
	nodedLog   = "var/log/rolekey/noded.log"
	masterdLog = "var/log/rolekey/masterd.log"
)

// names returns the names of all nodes.
func (c *lab) names() (all []string) {
	for i := 1; i <= c.nodes; i++ {
		all = append(all, fmt.Sprintf("node%d", i))
	}
	return all
}

func (c *lab) showLogs() {
	for _, node := range c.names() {
		for _, log := range []string{nodedLog, masterdLog} {
			text := c.read(node, log)
			c.t.Logf("the end of %s on %s:\n%s", log, node, text[max(len(text)-1500, 0):])
		}
	}
}
