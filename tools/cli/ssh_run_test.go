package cli

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/tools/cli/clitest"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/shell"
)

func TestCommand(t *testing.T) {
	seen := clitest.InstallFakeSSH(t)
	m := master(t, 3)
	m.b.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), Flags: &state.FlagPatch{Offline: new(true)}})
	r := m.run(Cluster, "command", "echo", "on $HOST;", "echo 'to stderr' >&2; exit", `$(case $HOST in node1*) echo 4;; esac)`)
	want := "node: node3.lab.test\nssh: connect to host node3.lab.test: no route\nreturn code = 255\n\n" +
		"node: node1.lab.test\non node1.lab.test\nto stderr\nreturn code = 4\n"
	if r.code != ExitFailed || r.out != want || r.err != "Left out, because offline: node2.lab.test\nThe command failed on 2 of 2 node(s)\n" {
		t.Errorf("exit code %d\n%s%s", r.code, r.out, r.err)
	}
	line, err := os.ReadFile(seen)
	if err != nil || !strings.Contains(string(line), "-o|BatchMode=yes|-o|ConnectTimeout=10|-o|ServerAliveInterval=15|-o|LogLevel=ERROR|-T|-o|ControlPath=none|--|node1.lab.test|echo ") ||
		!strings.Contains(string(line), "\necho on $HOST; echo 'to stderr' >&2; exit $(case") {
		t.Errorf("%s, %v", line, err)
	}
	if out := m.want(Cluster, "command", "-n", "node1", "-n", "node1.lab.test", "true", "-n", "--json"); out != "node: node1.lab.test\nreturn code = 0\n" {
		t.Errorf("%q", out)
	}
	r = m.run(Cluster, "command", "-M", "--failure-only", "printf 'a\nb'; exit 0")
	if r.out != "node3.lab.test: ssh: connect to host node3.lab.test: no route\nreturn code = 255\n" {
		t.Errorf("%q", r.out)
	}
	if out := m.want(Cluster, "command", "-M", "-n", "node1", `printf 'a\nb'`); out != "node1.lab.test: a\nnode1.lab.test: b\nreturn code = 0\n" {
		t.Errorf("%q", out)
	}
	var report shell.CommandReport
	m.wantJSON(&report, Cluster, "command", "--json", "-n", "node1", "-n", "node2", "echo hi")
	if fmt.Sprint(report) != "{echo hi [{node1.lab.test 0 hi\n false}] [node2.lab.test] []}" {
		t.Errorf("%+v", report)
	}
	m.fail(ExitFailed, "Node 'node9' not known", Cluster, "command", "-n", "node9", "true")
	m.fail(ExitFailed, "there are no node groups", Cluster, "command", "-g", "rack1", "true")
	m.fail(ExitFailed, "usage:", Cluster, "command")
	m.fail(ExitFailed, "usage:", Cluster, "copyfile")
}

// otherSSH adds a fake ssh to PATH that runs this script, with the command in $c.
func otherSSH(t *testing.T, text string) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte("#!/bin/sh\nfor c; do :; done\n"+text+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

// TestLoginIsNoSuccess: sshd can accept the login but run another command, or none.
func TestLoginIsNoSuccess(t *testing.T) {
	m := master(t, 2)
	m.serveNoded(rpc.LocalStatusReply{State: "member", Name: "node1.lab.test", Master: "node1.lab.test", Role: "master"})
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	for does, code := range map[string]int{
		"echo x": 1, "true": 1, `echo "$c"`: 1, "cat": 1, "echo Password change required but no TTY available. >&2; exit 1": 1, "exit 7": 7,
	} {
		otherSSH(t, does)
		r := m.run(Cluster, "command", "-n", "node2", "true")
		if r.code != ExitFailed || !strings.Contains(r.out, "the command did not run") || !strings.HasSuffix(r.out, fmt.Sprintf("\nreturn code = %d\n", code)) {
			t.Errorf("%s: exit code %d, %s", does, r.code, r.out)
		}
		r = m.run(Cluster, "copyfile", "-n", "node2", path)
		if r.code != ExitFailed || !strings.Contains(r.err, "the command did not run") {
			t.Errorf("%s: exit code %d, %s", does, r.code, r.err)
		}
	}
}

// TestOnlyTheCommandIsHeard: the output of the login is not part of the command's output.
func TestOnlyTheCommandIsHeard(t *testing.T) {
	m := master(t, 2)
	otherSSH(t, `echo BANNER >&2; echo "Last login: never"; exec sh -c "$c"`)
	if out := m.want(Cluster, "command", "-n", "node2", "echo hi"); out != "node: node2.lab.test\nhi\nreturn code = 0\n" {
		t.Errorf("%q", out)
	}
	var report shell.CommandReport
	m.wantJSON(&report, Cluster, "command", "--json", "-n", "node2", "echo hi; echo ho >&2")
	if report.Results[0].Output != "hi\nho\n" {
		t.Errorf("%+v", report)
	}
}

// TestCommandIsParallelAndBounded: the nodes run the command at the same time. The output is
// printed in order, and is cut if it is too long.
func TestCommandIsParallelAndBounded(t *testing.T) {
	clitest.InstallFakeSSH(t)
	m := master(t, 3)
	m.b.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(3), Flags: &state.FlagPatch{Offline: new(true)}})
	// node2's command ends only when node1's has begun. The output of node1, the master, is
	// printed last.
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	r := m.run(Cluster, "command", `case $HOST in node1*) echo hello >`+pipe+`;; *) cat `+pipe+`; yes | head -c 2000000;; esac`)
	if r.code != ExitOK || !strings.HasPrefix(r.out, "node: node2.lab.test\nhello\ny\n") || len(r.out) > core.MaxOutput+200 || len(r.out) < core.MaxOutput {
		t.Errorf("exit code %d, %d bytes: %.100s", r.code, len(r.out), r.out)
	}
	if !strings.Contains(r.err, "The output of node node2.lab.test is longer than 1024 KiB") {
		t.Errorf("%q", r.err)
	}
}

// TestCommandEndsWithItsCaller: no process stays.
func TestCommandEndsWithItsCaller(t *testing.T) {
	clitest.InstallFakeSSH(t)
	m := master(t, 1)
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan int, 1)
	var stdout, stderr bytes.Buffer
	go func() {
		ended <- Run(ctx, Cluster, []string{"--root", m.at.Root, "command", "exec 3>" + pipe + "; exec sleep 1000"}, &stdout, &stderr)
	}()
	f, err := os.Open(pipe) // when the command has begun
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	cancel()
	select {
	case code := <-ended:
		if code != ExitFailed {
			t.Errorf("exit code %d: %s", code, &stderr)
		}
	case <-time.After(time.Minute):
		t.Fatal("it goes on")
	}
	if n, err := f.Read(make([]byte, 1)); n != 0 || err == nil {
		t.Errorf("%d, %v", n, err)
	}
}

func TestCopyfile(t *testing.T) {
	seen := clitest.InstallFakeSSH(t)
	m := master(t, 3)
	m.serveNoded(rpc.LocalStatusReply{State: "member", Name: "node1.lab.test", Master: "node1.lab.test", Role: "master"})
	path := filepath.Join(t.TempDir(), "it's a $file")
	write := func(text string) os.FileInfo {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(path, 0o751); err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		return info
	}
	old := write("content\n")
	m.want(Cluster, "copyfile", "-n", "node1", "-n", "node2", path)
	text, err := os.ReadFile(path)
	info, err2 := os.Stat(path)
	if err != nil || err2 != nil || string(text) != "content\n" || info.Mode() != old.Mode() || os.SameFile(info, old) {
		t.Errorf("%q, mode %v, same file %v, %v, %v", text, info.Mode(), os.SameFile(info, old), err, err2)
	}
	r := m.run(Cluster, "copyfile", "--json", path)
	if r.code != ExitFailed || !strings.Contains(r.err, "Copy of "+path+" to node node3.lab.test failed: ssh: connect to host node3.lab.test: no route\n") ||
		!strings.Contains(r.out, `"node": "node2.lab.test",`+"\n      \"ok\": true") || strings.Contains(r.out, "node1") {
		t.Errorf("exit code %d\n%s%s", r.code, r.out, r.err)
	}
	m.want(Cluster, "copyfile", "--use-replication-network", "-n", "node2", path)
	if line, _ := os.ReadFile(seen); !strings.Contains(string(line), "|--|10.77.0.2|echo ") {
		t.Errorf("%s", line)
	}
	if left, err := filepath.Glob(filepath.Join(filepath.Dir(path), ".rolekey*")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %q, %v", left, err)
	}
}

// TestG5CopyfileRefusesPrivateFiles: copyfile refuses private files under every name.
func TestG5CopyfileRefusesPrivateFiles(t *testing.T) {
	clitest.InstallFakeSSH(t)
	m := master(t, 2)
	key := m.at.SSHKey()
	if err := os.MkdirAll(filepath.Dir(key), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(key, []byte("PRIVATE"), 0o600); err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(t.TempDir(), "innocent")
	if err := os.Symlink(filepath.Dir(key), link); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{key, link + "/id", filepath.Dir(key) + "/../ssh/id"} {
		m.fail(ExitFailed, "is this node's own state", Cluster, "copyfile", path)
	}
	m.fail(ExitFailed, "want an absolute path", Cluster, "copyfile", "etc/motd")
	m.fail(ExitFailed, "is not a regular file", Cluster, "copyfile", filepath.Dir(link))
	m.fail(ExitFailed, "no such file", Cluster, "copyfile", link+"-not")
	pipe := filepath.Join(filepath.Dir(link), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	m.fail(ExitFailed, "is not a regular file", Cluster, "copyfile", pipe)
}

// taggedBackend has node1 and node2 tagged db by root, and node4 tagged db and web over the remote API.
type taggedBackend struct{ *rapitest.Backend }

func (b taggedBackend) State() (*state.State, error) {
	old, err := b.Backend.State()
	s := *old
	s.Nodes = maps.Clone(s.Nodes)
	for i, tags := range map[int][]string{1: {"db"}, 2: {"db", "eu"}, 4: {"db", "web"}} {
		n := *s.Nodes[statetest.ID(i)]
		if n.Tags = tags; i == 4 {
			n.Confirmed = &grants.Facts{Selectors: []string{grants.ToAll}}
		}
		s.Nodes[n.UUID] = &n
	}
	return &s, err
}

func TestSelectionByTag(t *testing.T) {
	clitest.InstallFakeSSH(t)
	m, b := newMachine(t), taggedBackend{rapitest.New(t, 4)}
	rapitest.ServeUnix(t, m.at.MasterdSock(), rapi.New(b, b.Now))
	for options, want := range map[string]string{
		"--tag db":          "[node2 node1] [node4.lab.test]",
		"--tag db --tag eu": "[node2 node1] [node4.lab.test]",
		"--tag db -n node4": "[node2 node4 node1] []",
		"--tag eu -n node1": "[node2 node1] []",
	} {
		var report shell.CommandReport
		m.wantJSON(&report, Cluster, strings.Fields("command --json "+options+" true")...)
		var ran []string
		for _, r := range report.Results {
			ran = append(ran, strings.TrimSuffix(r.Node, ".lab.test"))
		}
		if got := fmt.Sprint(ran, report.Unconfirmed); got != want {
			t.Errorf("%s: %s, want %s", options, got, want)
		}
	}
	path := file(t, "text")
	if r := m.run(Cluster, "copyfile", "--json", "--tag", "db", path); strings.Count(r.out, `"node":`) != 2 || !strings.Contains(r.err, "has not confirmed the tag: node4.lab.test") {
		t.Errorf("%+v", r)
	}
	for option, says := range map[string]string{
		"--tag=web": "Root has confirmed the tag 'web' of no node", "--tag=none": "No node has the tag 'none'", "--tag=": "--tag: ",
		"--parallel=0": "want 1 to 256", "--parallel=257": "want 1 to 256",
	} {
		m.fail(ExitFailed, says, Cluster, "command", "--tag=db", option, "true")
		m.fail(ExitFailed, says, Cluster, "copyfile", "--tag=db", option, path)
	}
}

// TestParallel: with 1 no two commands overlap; with 10 all wait for each other, which 8 would not allow.
func TestParallel(t *testing.T) {
	otherSSH(t, `exec sh -c "$c"`)
	m, dir := master(t, 10), t.TempDir()
	m.want(Cluster, "command", "--parallel", "1", "mkdir "+dir+"/busy && rmdir "+dir+"/busy")
	m.want(Cluster, "command", "--parallel", "10", "cd "+dir+"; touch $$; until [ $(ls | wc -l) = 10 ]; do sleep 0.05; done")
}
