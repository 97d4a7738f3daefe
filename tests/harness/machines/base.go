package machines

import (
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

//go:embed bootstrap.sh
var bootstrapScript string

// packages are those of every base system, beyond the essential ones: what a Debian server has.
const packages = "ca-certificates,dbus,iproute2,iputils-ping,libpam-systemd,logrotate,openssh-server,procps,systemd,systemd-sysv"

// Base returns the folder with the system's files, and installs them if it is missing. Nobody may
// change them. The folder is in the user's cache, so that all checkouts share it.
func (system System) Base(t testing.TB) string {
	t.Helper()
	include := strings.Join(append([]string{packages}, system.extra...), ",")
	return cached(t, fmt.Sprintf("%s-%.6x", system.Suite, sha256.Sum256([]byte(include))), func(dir, mirror string) *exec.Cmd {
		return exec.Command("bash", "-c", bootstrapScript, "bootstrap", dir, system.Suite, mirror, include)
	})
}

// cached returns a folder in the user's cache. If it is missing, the command makes it from Debian's
// mirror. A failure ends the test.
func cached(t testing.TB, name string, command func(dir, mirror string) *exec.Cmd) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(cache, "rolekey", "machines", name)
	defer lockFolder(t, dir).Close()
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	mirror, err := findMirror()
	if err != nil {
		t.Fatal(err)
	}
	if out, err := command(dir, mirror).CombinedOutput(); err != nil {
		t.Fatalf("make %s: %v\n%s", dir, err, out[max(0, len(out)-2000):])
	}
	return dir
}

// lockFolder keeps other tests from making dir until the result is closed.
func lockFolder(t testing.TB, dir string) *os.File {
	t.Helper()
	// The systems have set-user-ID programs that get no updates, so other users stay out.
	if err := os.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		t.Fatal(err)
	}
	lock, err := os.Create(dir + ".lock")
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	return lock
}

// findMirror reads Debian's mirror from this machine's settings.
func findMirror() (string, error) {
	out, err := exec.Command("apt-get", "indextargets", "--format", "$(REPO_URI) $(COMPONENT)", "Identifier: Packages").Output()
	if err != nil {
		return "", fmt.Errorf("ask apt for its mirror: %w", err)
	}
	for line := range strings.Lines(string(out)) {
		f := strings.Fields(line)
		if len(f) == 2 && f[1] == "main" && strings.HasSuffix(strings.TrimSuffix(f[0], "/"), "/debian") {
			return f[0], nil
		}
	}
	return "", errors.New("apt knows no mirror of Debian; run apt-get update")
}
