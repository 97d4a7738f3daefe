package keytest

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"

	"rolekey/internal/testing/suite"
)

// GPG is a home folder of GnuPG.
type GPG struct {
	Home string
	t    testing.TB
}

// NewGPG makes a home folder that lasts until the test ends. It skips the test without gpg.
func NewGPG(t testing.TB) GPG {
	t.Helper()
	suite.RequirePrograms(t, "gpg")
	home, err := os.MkdirTemp("", "gpg") // t.TempDir is too long for the agent's socket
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

// Run runs gpg without questions, and returns what it prints.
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
