package clocks

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestAdviceFitsEitherNTPClient runs the advice with programs that only print their arguments.
func TestAdviceFitsEitherNTPClient(t *testing.T) {
	for want, programs := range map[string][]string{
		"chronyc makestep\n":                    {"chronyc", "systemctl"},
		"systemctl restart systemd-timesyncd\n": {"systemctl"},
	} {
		dir := t.TempDir()
		for _, name := range programs {
			if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\necho "+name+" \"$@\"\n"), 0o700); err != nil {
				t.Fatal(err)
			}
		}

		shell := exec.Command("/bin/sh", "-c", AdviseStep("node1").Command)
		shell.Env = []string{"PATH=" + dir}
		if got, err := shell.CombinedOutput(); err != nil || string(got) != want {
			t.Errorf("with %q: got %q, %v; want %q", programs, got, err, want)
		}
	}
}
