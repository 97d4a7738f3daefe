// Command testsum runs a suite of tests for the Makefile, and sums up the results.
//
//	testsum quick|slow|systems PACKAGE... [FLAG OF GO TEST]...
//	testsum check RESULTS...
//
// The first form prints one line for each package, everything that a failed test printed, the
// slowest tests, what was skipped, and as its last line
//
//	N passed, N failed, N skipped
//
// It exits with 1 if anything failed: a test, a build, a package that ended without a verdict, or
// the whole run by not containing a single test. Tests with subtests count through their subtests.
// If ROLEKEY_SKIPS names a file such as .ci/skips, a skip that it does not list counts as a failure.
// With ROLEKEY_OVERLOAD=1, about ten clusters run at a time, however small the machine is.
// The outcome and duration of each package and test are written to bin/test/SUITE.tsv.
//
// The second form reads such files, and fails if the source has a test that no target runs.
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/internal/testing/checkout"
	"rolekey/internal/testing/suite"
)

func main() {
	ok, err := runCommand(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "testsum:", err)
	}
	if err != nil || !ok {
		os.Exit(1)
	}
}

func runCommand(args []string) (ok bool, err error) {
	if len(args) < 2 || isFlag(args[1]) {
		return false, errors.New("want quick, slow or systems, and packages; or check, and files with results")
	}
	if args[0] == "check" {
		return checkResults(os.Stdout, ".", args[1:])
	}
	selected, err := suite.Parse(args[0])
	if err != nil {
		return false, err
	}
	skips, err := loadSkips()
	if err != nil {
		return false, err
	}
	r := &runner{summary: &summary{out: os.Stdout, skips: skips}, suite: selected, overload: os.Getenv(overloadVar) == "1"}
	if _, err := checkout.FindSSHD(); err != nil {
		r.sshNotice = checkout.FormatSSHNotice(err)
		fmt.Println(r.sshNotice)
	}
	patterns := args[1:]
	if i := slices.IndexFunc(patterns, isFlag); i >= 0 {
		patterns, r.flags = patterns[:i], patterns[i:]
	}
	if err := r.runPackages(patterns); err != nil {
		return false, err
	}
	return r.end(), writeResults(filepath.Join("bin", "test", args[0]+".tsv"), r.results)
}

func isFlag(arg string) bool { return strings.HasPrefix(arg, "-") }
