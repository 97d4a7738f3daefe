// Package suite lets each test declare which test suite it belongs to.
//
// There are three suites, Quick, Slow and Systems, and each includes the previous ones. A test belongs
// to Quick unless it calls Require. There is no central list of tests, so a test cannot be left out
// because somebody forgot to add it.
package suite

import (
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"slices"
	"testing"
)

// Suite is a selection of tests.
type Suite string

const (
	// Quick is what `go test ./...` and `make test` run.
	Quick Suite = "quick"
	// Slow adds the remaining tests that CI runs: tests that take more than two seconds, and most tests
	// that start a cluster.
	Slow Suite = "slow"
	// Systems adds the tests that take too long for CI: tests with other systems, and the cases of
	// large table-driven tests that CI skips.
	Systems Suite = "systems"
)

// order lists the suites from the smallest to the largest.
var order = []Suite{Quick, Slow, Systems}

// targets maps each suite to the Makefile target that runs it.
var targets = map[Suite]string{Quick: "test", Slow: "test-all", Systems: "test-systems"}

// Variable is the name of the environment variable that selects the suite to run.
const Variable = "ROLEKEY_SUITE"

// A test that this package skips has one of these attributes in the output of `go test -json`.
const (
	// AttrSuite marks a test that was skipped because its suite is not selected. The attribute's value
	// is the name of that suite.
	AttrSuite = "suite"
	// AttrNoRace marks a test that was skipped under the race detector, and should be run again without
	// it.
	AttrNoRace = "norace"
)

// Parse returns the suite with this name.
func Parse(name string) (Suite, error) {
	if !slices.Contains(order, Suite(name)) {
		return "", fmt.Errorf("unknown suite %q: want one of %v", name, order)
	}
	return Suite(name), nil
}

// FormatCommand returns the command that runs the suite.
func (s Suite) FormatCommand() string { return "make " + targets[s] }

// Includes reports whether this run includes the tests of a suite. In TestMain, call flag.Parse
// first.
func Includes(s Suite) bool {
	return slices.Index(order, s) <= slices.Index(order, findSelected())
}

// findSelected returns the suite to run, which is $ROLEKEY_SUITE if that is set. Otherwise tests
// default to Quick, but -run without -short selects Slow, because whoever names a test expects it to
// run. A program that is not a test also defaults to Slow.
func findSelected() Suite {
	if name := os.Getenv(Variable); name != "" {
		s, err := Parse(name)
		if err != nil {
			panic(fmt.Sprintf("%s: %v", Variable, err))
		}
		return s
	}
	if testing.Testing() && (testing.Short() || flag.Lookup("test.run").Value.String() == "") {
		return Quick
	}
	return Slow
}

// Require skips the test unless this run includes the suite s. The skip message shows the commands that
// would run the test.
func Require(t testing.TB, s Suite) {
	t.Helper()
	if !Includes(s) {
		t.Attr(AttrSuite, string(s))
		t.Skipf("to run it: %s, or %s=%s go test -timeout 0", s.FormatCommand(), Variable, s)
	}
}

// KeepInCI selects which cases of a large table-driven test run in CI. If its argument keep is false,
// the case runs only in the Systems suite, which CI does not run.
func KeepInCI(t testing.TB, keep bool) {
	t.Helper()
	if !keep {
		Require(t, Systems)
	}
}

// AvoidRaceDetector skips the test if the race detector is enabled; `make test-all` then reruns the
// test without it. Use it for tests that repeat the same code so often that they would take minutes
// under the race detector.
func AvoidRaceDetector(t testing.TB) {
	t.Helper()
	if raceEnabled {
		t.Attr(AttrNoRace, "true")
		t.Skip("to run it: make test-all, or go test without -race")
	}
}

// RequirePrograms skips or fails the test, as ReportMissing does, unless all the named programs are in
// PATH.
func RequirePrograms(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			ReportMissing(t, "%s is not installed", name)
		}
	}
}

// MissingAdvice says how to run the tests that ReportMissing skips.
const MissingAdvice = "To run what lacks a program or a privilege, use Debian outside a container: sudo make test-tools test-all"

// ReportMissing stops a test that cannot run because a program or a privilege is missing. It fails the
// test in the Systems suite, and skips it in the others.
func ReportMissing(t testing.TB, format string, args ...any) {
	t.Helper()
	if Includes(Systems) {
		t.Fatalf(format, args...)
	}
	t.Skipf("%s\n%s", fmt.Sprintf(format, args...), MissingAdvice)
}

// ChoosePart assigns a test to a shard when a package's tests are split into the given number of
// shards. The result depends only on the test's name, so adding a test does not move any other.
func ChoosePart(test string, parts int) int {
	return int(crc32.ChecksumIEEE([]byte(test)) % uint32(parts))
}
