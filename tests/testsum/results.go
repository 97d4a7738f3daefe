package main

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"rolekey/tests/harness/suite"
)

// module is the first part of all import paths.
const module = "rolekey"

// outcome is the result of a test in one run. If the test was skipped because it belongs to a larger
// suite, its outcome is the name of that suite.
type outcome string

const (
	passed  outcome = "pass"
	failed  outcome = "fail"
	skipped outcome = "skip"
	// postponed means that the test skipped itself under the race detector, and will be run again
	// without it.
	postponed outcome = "norace"
	// exempt means that the test was skipped, and need not run in CI at all: the ROLEKEY_SKIPS file
	// allows the skip whether root or an ordinary user runs the tests.
	exempt outcome = "exempt"
)

// result is one line of a results file, bin/test/SUITE.tsv. In the line for a whole package, test is
// empty.
type result struct {
	pkg, test string
	outcome   outcome
	took      time.Duration
}

func writeResults(file string, results []result) error {
	var text strings.Builder
	for _, r := range results {
		fmt.Fprintf(&text, "%.2f\t%s\t%s\t%s\n", r.took.Seconds(), r.outcome, r.pkg, r.test)
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, []byte(text.String()), 0o644)
}

// readCovered reads the results files and returns the set of tests that are accounted for, each as
// "PACKAGE TEST". A test is accounted for if it ran, if it belongs to the systems suite, or if the list
// of allowed skips exempts it from CI.
func readCovered(files []string) (map[string]bool, error) {
	covered := map[string]bool{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("read results: %w", err)
		}

		for line := range strings.Lines(string(text)) {
			fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
			if len(fields) != 4 {
				return nil, fmt.Errorf("%s: %q is not a result", file, line)
			}
			if slices.Contains([]outcome{passed, failed, exempt, outcome(suite.Systems)}, outcome(fields[1])) {
				covered[fields[2]+" "+fields[3]] = true
			}
		}
	}
	return covered, nil
}

// checkResults compares the results files from CI with the tests in the source tree at root. It prints
// each test that no make target runs, and reports whether all tests are covered.
func checkResults(out io.Writer, root string, files []string) (bool, error) {
	covered, err := readCovered(files)
	if err != nil {
		return false, err
	}

	all, missing := 0, 0
	err = fs.WalkDir(os.DirFS(root), ".", func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		if slices.Contains([]string{".git", ".cache", "bin", "vendor"}, dir) || entry.Name() == "testdata" {
			return fs.SkipDir
		}

		source, err := readTestSource(filepath.Join(root, dir))
		for _, test := range source.tests {
			all++
			if name := path.Join(module, dir) + " " + test; !covered[name] {
				missing++
				fmt.Fprintf(out, "no target runs %s\n", name)
			}
		}
		return err
	})
	if err != nil {
		return false, err
	}

	fmt.Fprintf(out, "%d of %d tests belong to a target\n", all-missing, all)
	return missing == 0 && all > 0, nil
}
