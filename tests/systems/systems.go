// Package systems is the top of the tests that only `make test-systems` runs: Rolekey on older and
// upgraded systems, with other releases of OpenSSH, and on a real kernel. They are too slow for CI.
//
// Its functions are released names. Tests of this module use internal/testing/suite.
package systems

import (
	"testing"

	"rolekey/internal/testing/suite"
)

// Requested reports whether `make test-systems` runs the test.
func Requested() bool { return suite.Includes(suite.Systems) }

// Require skips the test unless `make test-systems` runs it.
func Require(t testing.TB) {
	t.Helper()
	suite.Require(t, suite.Systems)
}

// Missing ends a test that lacks a program or a permission. That is a failure in
// `make test-systems`, and a skip elsewhere.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	suite.ReportMissing(t, format, args...)
}
