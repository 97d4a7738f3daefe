// Command testsum runs a test suite for the Makefile, and summarizes the results.
//
//	testsum quick|slow|systems PACKAGE... [FLAG OF GO TEST]...
//	testsum check RESULTS...
//
// The first form prints one line for each package, the output of failed tests, the slowest tests, the
// skipped tests, and as its last line
//
//	N passed, N failed, N skipped
//
// It exits with 1 if a test or a build failed, if a package ended without a result, or if no test ran
// at all. For a test with subtests, the subtests are counted instead of the test. If ROLEKEY_SKIPS is
// the path of a list of allowed skips, such as .ci/skips, any other skip is treated as a failure. With
// ROLEKEY_OVERLOAD=1, about ten test clusters run at a time, however small the machine is. The outcome
// and duration of each package and test are written to bin/test/SUITE.tsv.
//
// The second form reads these result files, and fails if the source contains a test that no make target
// runs.
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/suite"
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
