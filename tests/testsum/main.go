// Command testsum runs a test suite for the Makefile, and summarizes the results.
//
//	testsum quick|slow|systems PACKAGE... [FLAG OF GO TEST]...
//	testsum changed COMMIT quick|slow|systems [FLAG OF GO TEST]...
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
// Without flags for go test, the systems suite omits the packages that have passed it for exactly this
// tree, and ends with the packages that are still open. The other suites take no result from such a record.
//
// The second form runs a suite for the packages that differ from COMMIT, and for those that depend on them.
//
// The third form reads result files, and fails if the source contains a test that no make target runs.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/suite"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the program at once

	ok, err := runCommand(ctx, os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "testsum:", err)
	}
	if err != nil || !ok {
		os.Exit(1)
	}
}

func runCommand(ctx context.Context, args []string) (ok bool, err error) {
	switch {
	case len(args) < 2 || isFlag(args[1]) || (args[0] == "changed" && len(args) < 3):
		return false, errors.New("want quick, slow or systems, and packages; or changed, a commit and a suite; or check, and files with results")
	case args[0] == "check":
		return checkResults(os.Stdout, ".", args[1:])
	case args[0] == "changed":
		return testChanges(ctx, args[1], args[2], args[3:])
	}

	patterns, flags := args[1:], []string(nil)
	if i := slices.IndexFunc(patterns, isFlag); i >= 0 {
		patterns, flags = patterns[:i], patterns[i:]
	}
	return testPackages(ctx, args[0], patterns, flags)
}

// testChanges runs a suite for the packages that the changes since the commit base may affect.
func testChanges(ctx context.Context, base, suiteName string, flags []string) (ok bool, err error) {
	packages, err := listChangedPackages(base)
	if err != nil {
		return false, err
	}
	if len(packages) == 0 {
		fmt.Printf("No file differs from %s, so no test ran. To test commits, name an earlier one: make test-changed BASE=HEAD~1\n", base)
		return true, nil
	}

	fmt.Printf("The changes since %s concern %d packages.\n", base, len(packages))
	return testPackages(ctx, suiteName, packages, flags)
}

// testPackages runs a suite for the packages that match patterns, and prints the summary.
func testPackages(ctx context.Context, suiteName string, patterns, flags []string) (ok bool, err error) {
	selected, err := suite.Parse(suiteName)
	if err != nil {
		return false, err
	}
	skips, err := loadSkips()
	if err != nil {
		return false, err
	}

	r := &runner{summary: &summary{out: os.Stdout, skips: skips}, suite: selected, flags: flags, overload: os.Getenv(overloadVar) == "1"}
	if _, err := checkout.FindSSHD(); err != nil {
		r.sshNotice = checkout.FormatSSHNotice(err)
		fmt.Println(r.sshNotice)
	}

	// A flag such as -run may select only some tests of a package.
	if selected == suite.Systems && len(flags) == 0 {
		if err := r.resume("."); err != nil {
			return false, err
		}
	}

	if err := r.runPackages(ctx, patterns); ctx.Err() != nil {
		r.addFailure("the run was interrupted")
	} else if err != nil {
		return false, err
	}
	return r.end(), writeResults(filepath.Join("bin", "test", suiteName+".tsv"), r.results)
}

func isFlag(arg string) bool { return strings.HasPrefix(arg, "-") }
