package machines

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
)

// CutPower kills all processes of the machine at once, and waits until it has booted again. Unlike a real
// power failure, it loses no write that has reached the kernel.
func (m *Machine) CutPower(t testing.TB) {
	t.Helper()
	m.cutPower(t, "keep")
}

// ReplaceDisk is like CutPower, but the machine boots a clean system with new host keys. It keeps its name
// and its address.
func (m *Machine) ReplaceDisk(t testing.TB) {
	t.Helper()
	m.cutPower(t, "replace")
}

// cutPower tells host.sh what to do with the disk, and kills the machine's first process. The kernel then
// kills the others.
func (m *Machine) cutPower(t testing.TB, disk string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(m.set.dir, m.Name+".cut"), []byte(disk), 0o644); err != nil {
		t.Fatal(err)
	}

	kill := exec.Command("nsenter", "-t", strconv.Itoa(m.host), "-p", "bash", "-c", "kill -KILL "+strconv.Itoa(m.leader))
	if out, err := kill.CombinedOutput(); err != nil {
		t.Fatalf("cut the power of %s: %v: %s", m.Name, err, out)
	}
	m.started(t)
}
