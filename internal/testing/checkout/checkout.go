// Package checkout gives tests the programs that they start: those of this source tree, which it
// builds, and an sshd.
//
// A test never gets a program that was built from other sources, and Go's cache never answers for a
// test that has asked for a program. Several processes may use the package at the same time.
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

// MustFindRoot is FindRoot for a test, which fails on an error.
func MustFindRoot(t testing.TB) string {
	t.Helper()
	root, err := FindRoot()
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// DisableTestCache keeps `go test` from storing the result of this package's tests. Go does not see
// which files a child process reads, so it would repeat that result after they have changed. A test
// may call it, or TestMain before flag.Parse.
//
// Go stores a result only together with the log of the files that the tests have opened.
func DisableTestCache() {
	const option = "-test.testlogfile="
	i := slices.IndexFunc(os.Args, func(arg string) bool { return strings.HasPrefix(arg, option) })
	switch {
	case i < 0:
	case flag.Parsed():
		_ = os.Remove(strings.TrimPrefix(os.Args[i], option)) // an earlier call may have removed it
	default:
		os.Args = slices.Delete(os.Args, i, i+1)
	}
}

// acquireLock waits until no other process holds the lock with this name. Closing the file
// releases it.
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
