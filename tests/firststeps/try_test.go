package firststeps

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"rolekey/internal/safetext"
	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// tryChapters are the sections of docs/try.rst, in their order.
var tryChapters = []string{
	"Start a cluster", "Promote a node", "Demote it", "Verify the cluster", "Renew the keys",
	"Change a role with curl", "Clean up",
}

const (
	// ordinaryID is the reader's user and group if root runs the test. It needs no account.
	ordinaryID = 61234
	// hangLimit ends only a command that hangs.
	hangLimit = 2 * time.Minute
	// sshFailed is the exit code of a refused login.
	sshFailed = 255
)

// shellScript runs a command as if it were typed into one long-lived shell: the file $SHELL_STATE
// carries variables, functions and the working directory from one command to the next.
const shellScript = `set -a; . "$SHELL_STATE"
%s
code=$?
{ export -p; declare -f; echo 'cd "$PWD"'; } >"$SHELL_STATE"
exit $code
`

// reader is an ordinary user with a built source tree, who follows docs/try.rst.
type reader struct {
	*testing.T
	home, name string
	attr       *syscall.SysProcAttr
}

func TestTryOnOneHost(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.RequirePrograms(t, "bash", "curl", "script")
	page := read(t, "../../docs/try.rst")
	r := newReader(t)
	for _, title := range tryChapters {
		steps, err := kit.Commands(page, title)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range steps {
			r.checkStep(s.Command, s.Output)
		}
		switch title {
		case "Start a cluster":
			r.inspectCluster()
		case "Renew the keys": // the roles are those of a new cluster again
			r.checkREADME()
		}
	}
	if _, err := os.Stat(r.getClusterDir()); !os.IsNotExist(err) {
		t.Errorf("the cluster's directory is left: %v", err)
	}
}

// checkREADME runs the README's transcript.
func (r *reader) checkREADME() {
	const intro = "This is a role change"
	_, rest, _ := strings.Cut(read(r.T, "../../README.rst"), intro)
	steps, err := kit.Commands("README\n======\n"+rest, "README")
	if err != nil {
		r.Fatalf("the README's transcript after %q: %v", intro, err)
	}
	for _, s := range steps {
		r.checkStep(fmt.Sprintf("devcluster exec %s %s", s.Where, s.Command), s.Output)
	}
}

func newReader(t *testing.T) *reader {
	checkout.RequireSSHD(t)
	r := &reader{T: t, home: t.TempDir()}
	if os.Getuid() == 0 {
		// In this user namespace root has another id and no capabilities, but can still read the
		// programs, wherever the source tree is.
		ids := []syscall.SysProcIDMap{{ContainerID: ordinaryID, HostID: 0, Size: 1}}
		r.attr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER, UidMappings: ids, GidMappings: ids}
		suite.RequirePrivilege(t, suite.UserNamespaces)
	}
	if err := os.Symlink(checkout.LabPrograms.MustBuild(t), filepath.Join(r.home, "bin")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(r.home, "state"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.typeCommand(`"$HOME/bin/devcluster" down`) })
	return r
}

func (r *reader) getClusterDir() string { return filepath.Join(r.home, "rolekey-dev") }

func (r *reader) openCluster() *lab.Cluster {
	c, err := lab.Open(r.Context(), r.getClusterDir())
	if err != nil {
		r.Fatal(err)
	}
	return c
}

// inspectCluster learns the reader's name on the nodes. It skips the test if the cluster cannot
// have the addresses that the page shows.
func (r *reader) inspectCluster() {
	state, err := r.openCluster().State(r.Context())
	if err != nil {
		r.Fatal(err)
	}
	if !state.Namespaces {
		suite.ReportMissing(r.T, "the cluster has other addresses: %s", state.Reason)
	}
	if r.name = state.Nodes[0].User; r.name == "root" {
		r.Fatal("the cluster runs as root")
	}
}

// checkStep types a command, and compares its exit code and the screen with what the page shows.
func (r *reader) checkStep(command, shown string) {
	r.Helper()
	// A person takes a few seconds to type, in which the daemons finish their work.
	if strings.Contains(command, " gnt-") {
		if err := r.openCluster().AwaitIdle(r.Context(), hangLimit); err != nil {
			r.Fatal(err)
		}
	}
	screen, code := r.typeCommand(command)
	r.Logf("$ %s\n%s", command, screen)
	want := 0
	if strings.Contains(shown, "Permission denied") {
		want = sshFailed
	}
	if strings.Contains(shown, "refused the call") {
		want = 1
	}
	if code != want {
		r.Fatalf("%s: exit code %d, want %d", command, code, want)
	}
	if strings.Contains(command, " ssh ") {
		shown = strings.Replace(shown, "root", r.name, 1)
	}
	if !matchesOutput(shown, screen) && strings.TrimSpace(shown+screen) != "" {
		r.Errorf("%s printed\n%s\nbut the page shows\n%s", command, screen, shown)
	}
}

// typeCommand runs a command on a terminal, and returns what the screen shows and the exit code.
func (r *reader) typeCommand(command string) (screen string, code int) {
	r.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), hangLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "script", "-qec", "bash -c "+safetext.QuoteWordAlways(fmt.Sprintf(shellScript, command)), os.DevNull)
	cmd.Dir, cmd.SysProcAttr = r.home, r.attr
	cmd.Env = []string{
		"HOME=" + r.home, "PATH=" + os.Getenv("PATH"), "TERM=vt100", "SHELL_STATE=" + filepath.Join(r.home, "state"),
		"ROLEKEY_SSHD=" + os.Getenv("ROLEKEY_SSHD"),
	}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		r.Fatalf("%s: %v", command, err)
	}
	return renderScreen(string(out)), cmd.ProcessState.ExitCode()
}
