package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"rolekey/tests/harness/suite"
)

// TestFullDiskIsNotUnreachable: if a node answers but has no room for the key of a new
// candidate, command and job show its answer.
func TestFullDiskIsNotUnreachable(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	if os.Geteuid() != 0 {
		t.Skip("needs root: only root mounts a small disk")
	}
	w.fillSSH(filepath.Join(w.FindNode("node5").Root, "root", ".ssh"))
	r := w.admin(3, "gnt-node", "modify", "-C", "yes", "node4")
	for _, want := range []string{"not yet in force on node5", "it answers: ", "no space left on device"} {
		if !strings.Contains(r.Stderr, want) {
			t.Errorf("%q is missing in\n%s", want, r.Stderr)
		}
	}
	if strings.Contains(r.Stderr, "unreachable") {
		t.Errorf("it is called unreachable:\n%s", r.Stderr)
	}
	jobs := strings.Fields(w.admin(0, "gnt-job", "list", "--no-headers", "-o", "id").Stdout)
	if r := w.admin(0, "gnt-job", "info", "--json", jobs[len(jobs)-1]); !strings.Contains(r.Stdout, `"answer": "`) {
		t.Errorf("the job does not tell:\n%s", r.Stdout)
	}
}

// fillSSH moves root's .ssh folder to a full disk until the test ends.
func (w *world) fillSSH(dir string) {
	w.T.Helper()
	const page = 4096
	files, pages := map[string][]byte{}, 0
	for _, name := range []string{"authorized_keys", "known_hosts"} {
		b, err := os.ReadFile(filepath.Join(dir, name))
		w.Check(err)
		pad := (2*page - len(b)%page - 2) % page
		files[name] = append(append([]byte("#"), bytes.Repeat([]byte("x"), pad)...), append([]byte("\n"), b...)...)
		pages += len(files[name]) / page
	}
	aside := w.T.TempDir() // in an empty .ssh noded would write files of its own
	w.Check(unix.Mount("small", aside, "tmpfs", 0, fmt.Sprintf("mode=700,size=%d", pages*page)))
	defer func() { w.Check(unix.Unmount(aside, unix.MNT_DETACH)) }()
	for name, b := range files {
		w.Check(os.WriteFile(filepath.Join(aside, name), b, 0o600))
	}
	w.Check(unix.Mount(aside, dir, "", unix.MS_BIND, ""))
	w.T.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			w.T.Error(err)
		}
	})
}
