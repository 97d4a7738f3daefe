// Package checkout provides the external programs that tests run. It builds Rolekey's programs from
// this source tree, and finds or downloads an sshd.
//
// A test never gets a program that was built from different sources, and "go test" never reuses a
// cached result for a test that requested a build. Several processes may use the package at the same
// time.
package checkout

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// FindRoot returns the top of the source tree that contains the working directory.
func FindRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", fmt.Errorf("find the source tree: %w", err)
	}
	for ; dir != "/"; dir = filepath.Dir(dir) {
		text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err == nil && strings.HasPrefix(string(text), "module rolekey\n") {
			return dir, nil
		}
	}
	return "", errors.New("the working directory is not in Rolekey's source tree")
}

// MustFindRoot is like FindRoot, but fails the test on an error.
func MustFindRoot(t testing.TB) string {
	t.Helper()
	root, err := FindRoot()
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// DisableTestCache prevents `go test` from caching the result of the running test binary. Go does not
// track the files that child processes read, so it would reuse the result even after those files
// change. Call DisableTestCache from a test, or from TestMain before flag.Parse.
//
// It works by suppressing the log of the files that the tests opened. Without that log, Go caches no
// result.
func DisableTestCache() {
	const option = "-test.testlogfile="
	i := slices.IndexFunc(os.Args, func(arg string) bool { return strings.HasPrefix(arg, option) })
	switch {
	case i < 0:
	case flag.Parsed():
		_ = os.Remove(strings.TrimPrefix(os.Args[i], option)) // an earlier call may already have removed the log
	default:
		os.Args = slices.Delete(os.Args, i, i+1)
	}
}

// acquireLock takes an exclusive lock on the file .cache/NAME.lock under the given directory, blocking
// while another process holds the lock. Closing the returned file releases the lock.
func acquireLock(root, name string) (*os.File, error) {
	dir := filepath.Join(root, ".cache")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}

	lock, err := os.OpenFile(filepath.Join(dir, name+".lock"), os.O_RDONLY|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}

	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		lock.Close()
		return nil, fmt.Errorf("lock %s: %w", lock.Name(), err)
	}
	return lock, nil
}
