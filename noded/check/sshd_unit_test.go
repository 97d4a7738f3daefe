package check

import (
	"os/exec"
	"testing"

	"rolekey/internal/paths"
)

func TestFindSSHDUnit(t *testing.T) {
	for script, want := range map[string]string{
		"true":                    "",
		"touch $lib/sshd.service": "sshd",
		"touch $lib/ssh.service $etc/sshd.service":                                   "ssh",
		"touch $lib/ssh.service $etc/sshd.service; ln -s /dev/null $etc/ssh.service": "sshd",
	} {
		cmd := exec.Command("sh", "-ec", "lib=usr/lib/systemd/system etc=etc/systemd/system; mkdir -p $lib $etc; "+script)
		cmd.Dir = t.TempDir()
		if err := cmd.Run(); err != nil {
			t.Fatal(err)
		}
		if got := FindSSHDUnit(paths.Layout{Root: cmd.Dir}); got != want {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
}
