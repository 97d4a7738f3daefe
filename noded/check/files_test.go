package check

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

func newKeyFile(t *testing.T, m *Machine) sshkeys.File {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("SKIP: needs root")
	}
	f := sshkeys.File{Path: m.Paths.In("/root/.ssh/authorized_keys"), Account: sshkeys.Account{Name: "root", Home: m.Paths.RootHome()}}
	writeFile(t, f.Path, "keys\n")
	if err := ProbeKeyFile(f); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestImmutableKeyFile(t *testing.T) {
	m := newMachine(t)
	f := newKeyFile(t, m)
	for _, path := range []string{f.Path, filepath.Dir(f.Path)} {
		if err := exec.Command("chattr", "+i", path).Run(); err != nil {
			t.Skip("SKIP: chattr:", err)
		}
		t.Cleanup(func() { _ = exec.Command("chattr", "-i", path).Run() })
		err := ProbeKeyFile(f)
		if err == nil {
			t.Fatalf("%s is immutable, and nothing is found", path)
		}
		runShell(t, m.adviseOnKeyFile(f, err).formatLine())
		if err := ProbeKeyFile(f); err != nil {
			t.Error(err)
		}
	}
}

func TestFullDiskIsFound(t *testing.T) {
	suite.RequirePrivilege(t, suite.RootNamespaces)
	m := newMachine(t)
	f := newKeyFile(t, m)
	dir := filepath.Dir(f.Path)
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=4k,mode=0700"); err != nil {
		t.Fatal("cannot mount a tmpfs:", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	writeFile(t, f.Path, "keys\n")
	if err := ProbeKeyFile(f); err == nil || !strings.Contains(m.adviseOnKeyFile(f, err).formatLine(), "free space") {
		t.Errorf("%v", err)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Errorf("the directory has %v, %v", entries, err)
	}
}
