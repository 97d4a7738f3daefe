package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestOnMasterFromCandidate: root on a candidate changes the cluster with a file of that node. The
// records name the node and the person, and the command outlives the master.
func TestOnMasterFromCandidate(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	master := w.FindNode(w.FindMaster())
	own := w.pickOtherCandidate()
	alice, bob := w.hire("alice"), w.keypair()
	w.undo("gnt-cluster admin remove --yes-do-it bob || true")
	w.expect(11, "--on-master", own.Name, "", "gnt-cluster", "admin", "add", "bob", "--ssh-key", bob.public)
	w.expect(11, "only master candidates may log in", "node5", "", "gnt-node", "list", "--on-master")
	w.runInSession(alice, own, "gnt-cluster admin add bob --on-master --ssh-key - <"+bob.public)
	w.WaitUntilIdle()
	w.comesIn(bob, "node5", "node4")
	w.audited(master, lab.Masterd, "who added bob, and from where", func(a auditLine) bool {
		return a.Person == "alice" && a.Remote == own.Name
	})
	w.crossFailover(func(args ...string) (kit.Run, error) { return w.Sh(w.Ctx, own.Name, append(args, "--on-master")...) })

	w.T.Cleanup(func() { w.admin(0, "gnt-cluster", "modify", "--ssh-reach=candidates") })
	for _, reach := range []string{"--ssh-reach=master", "--ssh-reach=none"} {
		w.admin(0, "gnt-cluster", "modify", reach)
		w.expect(11, reach, w.pickOtherCandidate().Name, "", "gnt-cluster", "redist-conf", "--on-master")
		w.admin(0, "gnt-cluster", "redist-conf", "--on-master")
	}
}

// TestOnMasterFromWorkstation: a person reaches the master by way of an ordinary node, although
// the configuration of ssh asks for a terminal, a command and forwardings.
func TestOnMasterFromWorkstation(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	alice := w.hire("alice")
	w.hire("bob")
	run := w.makeWorkstation(alice, "ForwardAgent yes\nRequestTTY force\nRemoteCommand false\nRemoteForward 1 localhost:1\nExitOnForwardFailure yes\n")
	via := "--via=" + w.FindNode("node5").User + "@node5"
	r, err := run("gnt-cluster", "getmaster", via)
	if w.Check(errors.Join(err, r.Want(0))); r.Stdout != w.FindMaster()+"\n" {
		t.Errorf("getmaster: %q", r.Stdout)
	}
	backup := filepath.Join(t.TempDir(), "backup")
	r, err = run("gnt-cluster", "backup", backup, "--recipient", alice.public, via)
	if w.Check(errors.Join(err, r.Want(0))); !exists(backup) {
		t.Error("there is no backup on the workstation")
	}
	w.crossFailover(func(args ...string) (kit.Run, error) { return run(append(args, via)...) })
	if jobs := w.admin(0, "gnt-job", "list", "--no-headers", "--separator=,", "-o", "person,summary").Stdout; !strings.Contains(jobs, "alice,NODE_SET_PARAMS") {
		t.Errorf("no job names the person:\n%s", jobs)
	}

	r, err = run("gnt-cluster", "admin", "remove", "alice", via)
	w.Check(err)
	if r.Code != 0 && !strings.Contains(r.Stderr, "has accepted job") && !strings.Contains(r.Stderr, "answer was lost") {
		t.Errorf("a person who removes herself is not told what became of it: %v", r.Want(0))
	}
	w.WaitUntil("alice is refused", func(context.Context) error {
		r, err := run("gnt-node", "list", via)
		if err == nil && !strings.Contains(r.Stderr, "Permission denied") {
			err = fmt.Errorf("exit code %d: %s", r.Code, r.Stderr)
		}
		return err
	})
}

// TestOnMasterOverRAPI: a certificate that is presented to another candidate reaches the master.
func TestOnMasterOverRAPI(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	home := t.TempDir()
	w.undo("gnt-cluster admin remove --yes-do-it erin")
	w.script(w.FindMaster(), "cd "+home+`
openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout erin.key -subj /CN=erin -out erin.csr 2>/dev/null
gnt-cluster admin add erin --csr erin.csr >erin.pem`)
	far := []string{"--rapi", "https://" + w.pickOtherCandidate().Address, "--cert", home + "/erin.pem", "--key", home + "/erin.key"}
	w.WaitUntil("the other candidate refuses a change", func(ctx context.Context) error {
		_, err := w.Must(ctx, 11, "node5", append([]string{"gnt-cluster", "redist-conf"}, far...)...)
		return err
	})
	w.crossFailover(func(args ...string) (kit.Run, error) {
		return w.Sh(w.Ctx, "node5", append(append(args, "--on-master"), far...)...)
	})
}

func (w *world) pickOtherCandidate() lab.Node {
	w.T.Helper()
	if n := w.FindNode("node2"); n.Name != w.FindMaster() {
		return n
	}
	return w.FindNode("node3")
}

// crossFailover kills the master's daemon while a command waits for its job, which a hook holds up.
// The command must follow that one job to its end.
func (w *world) crossFailover(run func(args ...string) (kit.Run, error)) {
	w.T.Helper()
	w.admin(0, "gnt-node", "modify", "-D", "yes", "node5")
	master, dir := w.FindMaster(), w.T.TempDir()
	before := len(w.jobs(master))
	w.hook("node5", "node-modify-pre.d", "hold", fmt.Sprintf("touch %[1]s/began; while test -e %[1]s/began -a ! -e %[1]s/go; do sleep 0.1; done", dir))
	done := make(chan error, 1)
	go func() {
		r, err := run("gnt-node", "modify", "-D", "no", "node5")
		if err == nil {
			err = r.Want(0)
		}
		done <- err
	}()
	w.WaitUntil("the hook runs", func(context.Context) error {
		if len(done) > 0 {
			w.T.Fatalf("the command has ended before its job: %v", <-done)
		}
		_, err := os.Stat(filepath.Join(dir, "began"))
		return err
	})
	w.Check(w.Kill(w.Ctx, master, lab.Masterd))
	w.Check(os.WriteFile(filepath.Join(dir, "go"), nil, 0o600))
	w.Check(<-done)
	if made := len(w.jobs(w.FindMaster())) - before; made != 1 {
		w.T.Errorf("the command has made %d jobs", made)
	}
	w.startAll()
	w.WaitUntilIdle()
}

// makeWorkstation returns a function that runs a command outside the nodes. Its ssh has the person's
// key, the configuration that gnt-cluster prints, and more options.
func (w *world) makeWorkstation(k keypair, options string) func(args ...string) (kit.Run, error) {
	w.T.Helper()
	dir := w.T.TempDir()
	ssh, err := exec.LookPath("ssh")
	w.Check(err)
	config := strings.ReplaceAll(w.admin(0, "gnt-cluster", "ssh-config").Stdout, "~/.ssh/", dir+"/")
	for name, text := range map[string]string{
		"config":                  config + "\nHost *\nBatchMode yes\nIdentityFile " + k.private + "\n" + options,
		"dev.example.known_hosts": w.admin(0, "gnt-cluster", "ssh-config", "--known-hosts").Stdout,
		"ssh":                     fmt.Sprintf("#!/bin/sh\nexec %s -F %s/config \"$@\"\n", ssh, dir),
	} {
		w.Check(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	return func(args ...string) (kit.Run, error) {
		var stdout, stderr bytes.Buffer
		cmd := exec.CommandContext(w.Ctx, filepath.Join(checkout.LabPrograms.MustBuild(w.T), args[0]), args[1:]...)
		cmd.Env, cmd.Stdout, cmd.Stderr = []string{"PATH=" + dir, "ROLEKEY_ROOT=" + dir}, &stdout, &stderr
		if err := cmd.Run(); cmd.ProcessState == nil {
			return kit.Run{}, err
		}
		var r kit.Run
		r.Code, r.Stdout, r.Stderr = cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()
		return r, nil
	}
}
