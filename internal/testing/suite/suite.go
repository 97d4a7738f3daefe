// Package suite lets a test say by itself which runs include it.
//
// There are three suites, and each includes those before it. A test belongs to Quick unless it
// calls Require. So no test can be left out by a list that somebody forgot to change.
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
	// Slow adds the other tests of CI: those that take more than two seconds, and most clusters.
	Slow Suite = "slow"
	// Systems adds what takes too long for CI: other systems, and the remaining rows of long tables.
	Systems Suite = "systems"
)

// order lists the suites from the smallest to the largest.
var order = []Suite{Quick, Slow, Systems}

// targets names the target of the Makefile that runs each suite.
var targets = map[Suite]string{Quick: "test", Slow: "test-all", Systems: "test-systems"}

// Variable is the variable of the environment that selects a suite.
const Variable = "ROLEKEY_SUITE"

// A test that this package skips has one of these attributes in the output of `go test -json`.
const (
	// AttrSuite has the suite that includes the test as its value.
	AttrSuite = "suite"
	// AttrNoRace asks for another run of the test, without the race detector.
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

// findSelected returns the suite of this run. Unless the variable is set, -run selects Slow,
// because whoever names a test expects it to run. So does a program that is not a test.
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

// Require skips the test, with the commands that run it, unless this run includes the suite.
func Require(t testing.TB, s Suite) {
	t.Helper()
	if !Includes(s) {
		t.Attr(AttrSuite, string(s))
		t.Skipf("to run it: %s, or %s=%s go test -timeout 0", s.FormatCommand(), Variable, s)
	}
}

// KeepInCI leaves a row of a long table to the suite Systems, unless keep is true.
func KeepInCI(t testing.TB, keep bool) {
	t.Helper()
	if !keep {
		Require(t, Systems)
	}
}

// AvoidRaceDetector skips the test if the race detector is on; `make test-all` then runs it without.
// It is for tests that repeat the same code so often that they would take minutes.
func AvoidRaceDetector(t testing.TB) {
	t.Helper()
	if raceEnabled {
		t.Attr(AttrNoRace, "true")
		t.Skip("to run it: make test-all, or go test without -race")
	}
}

// RequirePrograms calls ReportMissing unless all these programs are installed.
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

// ReportMissing ends a test that lacks a program or a permission. That is a failure in the suite
// Systems, and a skip in the others.
func ReportMissing(t testing.TB, format string, args ...any) {
	t.Helper()
	if Includes(Systems) {
		t.Fatalf(format, args...)
	}
	t.Skipf("%s\n%s", fmt.Sprintf(format, args...), MissingAdvice)
}

// ChoosePart returns which of several parts of a package has a test. That depends only on the name, so a
// new test moves no other.
func ChoosePart(test string, parts int) int {
	return int(crc32.ChecksumIEEE([]byte(test)) % uint32(parts))
}
