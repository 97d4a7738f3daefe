package keytest

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// GPG runs GnuPG for a test, with Home as its home directory.
type GPG struct {
	Home string
	t    testing.TB
}

// NewGPG creates a temporary GnuPG home directory, which is removed when the test ends. It skips the
// test if gpg is not installed.
func NewGPG(t testing.TB) GPG {
	t.Helper()
	suite.RequirePrograms(t, "gpg")

	// t.TempDir is not used, because its path is too long for the socket of gpg-agent.
	home, err := os.MkdirTemp("", "gpg")
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if out, err := exec.Command("gpgconf", "--homedir", home, "--kill", "all").CombinedOutput(); err != nil {
			t.Errorf("stop the agent: %v\n%s", err, out)
		}
		if err := os.RemoveAll(home); err != nil {
			t.Error(err)
		}
	})
	return GPG{home, t}
}

// Run runs gpg non-interactively and returns its standard output. It fails the test if gpg fails.
func (g GPG) Run(stdin []byte, args ...string) []byte {
	g.t.Helper()
	cmd := exec.Command("gpg", append([]string{"--homedir", g.Home, "--batch", "--quiet", "--no-tty", "--yes", "--passphrase", "", "--pinentry-mode", "loopback"}, args...)...)
	var problem bytes.Buffer
	cmd.Stdin, cmd.Stderr = bytes.NewReader(stdin), &problem
	out, err := cmd.Output()
	if err != nil {
		g.t.Fatalf("gpg %s: %v\n%s", strings.Join(args, " "), err, problem.String())
	}
	return out
}
