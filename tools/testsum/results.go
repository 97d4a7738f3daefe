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

	"rolekey/internal/testing/suite"
)

// module is the first part of all import paths.
const module = "rolekey"

// outcome is what became of a test in one run. A test that belongs to a larger suite has the name of
// that suite as its outcome.
type outcome string

const (
	passed  outcome = "pass"
	failed  outcome = "fail"
	skipped outcome = "skip"
	// postponed is a skip under the race detector, which another run follows.
	postponed outcome = "norace"
	// exempt is a skip that the list of skips allows to every account.
	exempt outcome = "exempt"
)

// result is one line in a file of results. The line for a whole package has no test.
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

// readCovered returns "PACKAGE TEST" for each test that belongs to a target: it ran, or the suite
// Systems includes it, or the list of skips says why CI need not run it.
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

// checkResults compares the results of CI's runs with the tests in the source below root. It prints
// the tests that belong to no target, and reports whether there are none.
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
