// Package systems is the top of the tests that `make test-systems` runs: Rolekey on older and
// upgraded systems, with other releases of OpenSSH, and on a real kernel. They are too slow for CI.
package systems

import (
	"os"
	"testing"
)

// Requested reports whether `make test-systems` runs the test.
func Requested() bool { return os.Getenv("ROLEKEY_SYSTEMS") == "1" }

// Require skips the test unless `make test-systems` runs it.
func Require(t testing.TB) {
	t.Helper()
	if !Requested() {
		t.Skip("make test-systems runs this")
	}
}

// Missing ends a test that lacks a program or a permission. That is a failure in
// `make test-systems`, and a skip elsewhere.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	if Requested() {
		t.Fatalf(format, args...)
	}
	t.Skipf("SKIP: "+format, args...)
}
