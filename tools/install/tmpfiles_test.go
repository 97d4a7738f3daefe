package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestSessionsKeepTheirFiles: the system removes old files from /tmp. noded needs those that
// say by which keys sessions were made, or sessions of some days would survive the removal of
// a person.
func TestSessionsKeepTheirFiles(t *testing.T) {
	suite.RequirePrograms(t, "systemd-tmpfiles")
	root := t.TempDir()
	for name, text := range map[string]string{
		"etc/tmpfiles.d/rolekey.conf": read(t, "tmpfiles.conf"),
		"etc/tmpfiles.d/tmp.conf":     "d /tmp 1777 - - 0\n", // all files, however young
		"tmp/sshauth.B97LC34sp1db34c": "publickey",
		"tmp/other":                   "",
	} {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	out, err := exec.Command("systemd-tmpfiles", "--root="+root, "--clean", "--prefix=/tmp").CombinedOutput()
	left, _ := filepath.Glob(filepath.Join(root, "tmp", "*"))
	if len(left) != 1 || !strings.Contains(left[0], "sshauth") {
		t.Errorf("left: %v (%v, %s)", left, err, out)
	}
}
