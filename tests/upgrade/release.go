package upgrade

import (
	_ "embed"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// Release is a released version of Rolekey.
type Release struct {
	Version string // such as 0.2.0
	Commit  string
}

//go:embed releases
var releaseList string

// Releases returns all releases, the oldest first.
func Releases() (all []Release) {
	for line := range strings.Lines(releaseList) {
		version, commit, _ := strings.Cut(strings.TrimSpace(line), " ")
		all = append(all, Release{version, commit})
	}
	return all
}

// Programs builds the release with this version, unless it has been, and returns the folder of
// its programs. That is in the user's cache, which all checkouts share. top is the folder of this
// checkout. The test is skipped if the checkout's history lacks the release.
func Programs(t testing.TB, top, version string) string {
	t.Helper()
	for _, r := range Releases() {
		if r.Version == version {
			return r.build(t, top)
		}
	}
	t.Fatalf("%s is not in tests/upgrade/releases", version)
	return ""
}

// buildScript builds commit $4 of the checkout $1 in the folder $2 with that release's own
// Makefile, as version $5, and moves the programs to $3.
const buildScript = `set -euo pipefail; rm -rf "$2"; mkdir -p "$2"; git -C "$1" archive "$4" | tar -x -C "$2"
	MAKEFLAGS= make -C "$2" build VERSION="$5"
	rm -rf "$3"; mv "$2/bin" "$3"; rm -rf "$2"`

func (r Release) build(t testing.TB, top string) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	at := filepath.Join(cache, "rolekey", "releases", r.Commit)
	bin := filepath.Join(at, "bin")
	defer lock(t, at)()
	if _, err := os.Stat(filepath.Join(bin, "devcluster")); err == nil {
		return bin
	}
	if out, err := exec.Command("git", "-C", top, "cat-file", "-e", r.Commit+"^{commit}").CombinedOutput(); err != nil {
		t.Skipf("release %s, commit %s, is not in this checkout's history: %s", r.Version, r.Commit, out)
	}
	cmd := exec.Command("bash", "-c", buildScript, "bash", top, filepath.Join(at, "src"), bin, r.Commit, r.Version)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build release %s: %v\n%s", r.Version, err, out)
	}
	return bin
}

// lock waits until no other test builds the release, and returns what ends the lock.
func lock(t testing.TB, dir string) (unlock func()) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	f, err := os.Create(filepath.Join(dir, "lock"))
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	return func() { f.Close() }
}
