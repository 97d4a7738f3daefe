package shell

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tools/cli/clitest"
)

// TestSSHReadsNoConfiguration: ssh gets all settings as arguments, so its configuration has
// no effect.
func TestSSHReadsNoConfiguration(t *testing.T) {
	way := rpc.SSHWay{
		Name: "node2.lab.test", Address: netip.MustParseAddr("192.0.2.2"), Port: 2022, User: "root", KnownHosts: "/k", Identities: []string{"/id"}, Bind: "192.0.2.1",
	}
	args, _ := buildSSHArgs(t.Context(), sshTask{to: "node2", fetchRoute: func(_ context.Context, to string) (rpc.SSHWay, error) {
		if to != "node2" {
			t.Errorf("the way to %s", to)
		}
		return way, nil
	}})
	got := strings.Join(args, "|")
	for _, want := range []string{"-F|none|", "|HostName=192.0.2.2|", "|Port=2022|", "|User=root|", `|IdentityFile="/id"|`, `|UserKnownHostsFile="/k"|`, "|BindAddress=192.0.2.1|", "|BatchMode=yes|"} {
		if !strings.Contains(got, want) {
			t.Errorf("%s lacks %s", got, want)
		}
	}
	if !strings.HasSuffix(got, "|--|node2.lab.test") {
		t.Error(got)
	}
}

// TestCopyfileTakesAllOrNothing: a broken connection looks like the end of the file.
func TestCopyfileTakesAllOrNothing(t *testing.T) {
	clitest.InstallFakeSSH(t)
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := &copyFile{path: path, owner: fmt.Sprintf("%d:%d", os.Getuid(), os.Getgid()), mode: 0o644, size: 100}
	var got sshResult
	if err := runInParallel(t.Context(), []sshTask{{to: "node2", command: c.buildCommand(), stdin: strings.NewReader("half")}}, 1, func(d sshResult) { got = d }); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(path); !got.hasFailed() || copyFailure(got) != "the file has not arrived whole" || string(text) != "old" || err != nil {
		t.Errorf("%+v: %q, %v", got, text, err)
	}
	c.path = filepath.Dir(path)
	if err := runInParallel(t.Context(), []sshTask{{to: "node2", command: c.buildCommand(), stdin: strings.NewReader("")}}, 1, func(d sshResult) { got = d }); err != nil || !strings.HasSuffix(copyFailure(got), "is a directory there") {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestSSHUsesRecordedPortWithoutReach(t *testing.T) {
	forbidden := func(context.Context, string) (rpc.SSHWay, error) {
		return rpc.SSHWay{}, cluster.Errorf(cluster.CodeForbidden, "no reach")
	}
	for port, want := range map[uint16]bool{2222: true, 22: false} {
		task := sshTask{to: "node2", fetchRoute: forbidden}
		task.node.Ports.SSH = port
		args, _ := buildSSHArgs(t.Context(), task)
		if got := strings.Join(args, "|"); strings.Contains(got, "|Port=2222|") != want || strings.Contains(got, "Port=22|") || strings.Contains(got, "-F") {
			t.Errorf("port %d: %s", port, got)
		}
	}
}
