package services

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestSmallDisk: on a full disk, and on one that is read-only, a grant keeps the files that it
// has. The test runs again in a mount namespace of its own, where it has such a disk.
func TestSmallDisk(t *testing.T) {
	if dir := os.Getenv("GRANTFILES_DISK"); dir != "" {
		smallDisk(t, dir)
		return
	}
	suite.RequirePrivilege(t, suite.RootNamespaces)
	dir := t.TempDir()
	cmd := exec.Command("unshare", "--mount", "/bin/sh", "-euc",
		`mount -t tmpfs -o size=128k tmpfs "$GRANTFILES_DISK"; exec "$0" -test.run='^TestSmallDisk$' -test.v`, os.Args[0])
	cmd.Env = append(os.Environ(), "GRANTFILES_DISK="+dir)
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: TestSmallDisk") {
		t.Errorf("%v: %s", err, out)
	}
}

func smallDisk(t *testing.T, disk string) {
	s := open(t, StoreConfig{Dir: filepath.Join(disk, "grants")})
	put(t, s, "web", true, "cert.pem=1", "key.pem=1")
	large := files("cert.pem=2", "key.pem=2")
	large["crl.pem"] = make([]byte, 200<<10)
	for _, grant := range []string{"web", "new"} {
		if changed, err := s.Put(grant, "", large); changed || !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("full disk, %s: changed %v, %v", grant, changed, err)
		}
	}
	put(t, s, "web", false, "cert.pem=1", "key.pem=1")
	if names, err := s.Names(); err != nil || len(names) != 1 {
		t.Errorf("names: %q, %v", names, err)
	}

	if err := syscall.Mount("", disk, "", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""); err != nil {
		t.Fatal(err)
	}
	s = open(t, s.cfg)
	if changed, err := s.Put("web", "", files("key.pem=2")); changed || !errors.Is(err, syscall.EROFS) {
		t.Errorf("read-only disk: changed %v, %v", changed, err)
	}
	put(t, s, "web", false, "cert.pem=1", "key.pem=1")
}
