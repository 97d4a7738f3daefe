package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// isolateProgress gives the test an empty cache for records of progress. Go's own cache stays.
func isolateProgress(t *testing.T) {
	t.Helper()
	goCache, err := exec.Command("go", "env", "GOCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOCACHE", strings.TrimSpace(string(goCache)))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
}

// TestSystemsSuiteResumes fails one test of each kind of package: one that runs again without the race
// detector, one part of a split package, a test with daemons, and one with a skip that is not allowed.
func TestSystemsSuiteResumes(t *testing.T) {
	suite.Require(t, suite.Slow)
	isolateProgress(t)
	const (
		header = "package p\nimport (`os`; `testing`; `rolekey/tests/harness/suite`)\nvar _, _ = os.Exit, suite.Slow\n"
		passes = "\nfunc TestA(*testing.T) {}\nfunc TestB(*testing.T) {}\n"
		broken = "if os.Getenv(`BROKEN`) != `` { t.Fail() }"
	)
	enterModule(t, map[string]string{
		"good/p_test.go":    header + passes,
		"rerun/p_test.go":   header + passes + "func TestC(t *testing.T) { suite.AvoidRaceDetector(t); " + broken + " }",
		"parts/p_test.go":   header + modePrefix + "split for a reason\n" + passes + "func TestC(t *testing.T) { " + broken + " }",
		"daemons/p_test.go": header + modePrefix + "alone for a reason\n" + passes + "func TestC(t *testing.T) { " + broken + " }",
		"skips/p_test.go":   header + passes + "func TestC(t *testing.T) { if os.Getenv(`BROKEN`) != `` { t.Skip() } }",
	})

	const allButGood = "rolekey/daemons rolekey/parts rolekey/rerun rolekey/skips"
	for _, step := range []struct {
		name, broken, pattern string
		open, totals          string
	}{
		{"failures", "yes", "./...", allButGood, "10 passed, 4 failed"},
		{"one package", "", "./parts", "rolekey/daemons rolekey/rerun rolekey/skips", "3 passed, 0 failed"},
		{"the rest", "", "./...", "", "9 passed, 0 failed"},
		{"nothing left", "yes", "./...", "", "0 passed, 0 failed"},
	} {
		t.Setenv("BROKEN", step.broken)
		var out strings.Builder
		r := &runner{summary: &summary{out: &out, skips: &skipList{}}, suite: suite.Systems}
		if err := r.resume("."); err != nil {
			t.Fatal(err)
		}
		if err := r.runPackages(t.Context(), []string{step.pattern}); err != nil {
			t.Fatal(err)
		}
		r.end()

		text, hasTotals := strings.CutSuffix(out.String(), "\n"+step.totals+", 0 skipped\n")
		_, open, _ := strings.Cut(text, "still open:")
		if !hasTotals || !slices.Equal(strings.Fields(open), strings.Fields(step.open)) {
			t.Fatalf("%s: want the open packages %q and %q:\n%s", step.name, step.open, step.totals, &out)
		}
	}
}

func TestProgressBelongsToOneTree(t *testing.T) {
	isolateProgress(t)
	write := func(t *testing.T, path string) {
		t.Helper()
		if err := os.WriteFile(path, []byte("changed"), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	for name, c := range map[string]struct {
		change    func(t *testing.T, root string)
		isResumed bool
	}{
		"nothing":      {func(*testing.T, string) {}, true},
		"built file":   {func(t *testing.T, root string) { write(t, filepath.Join(root, "bin/program")) }, true},
		"test":         {func(t *testing.T, root string) { write(t, filepath.Join(root, "p/p_test.go")) }, false},
		"added page":   {func(t *testing.T, root string) { write(t, filepath.Join(root, "README.rst")) }, false},
		"test setting": {func(t *testing.T, _ string) { t.Setenv("ROLEKEY_ANY_SETTING", "1") }, false},
	} {
		t.Run(name, func(t *testing.T) {
			root := writeFiles(t, map[string]string{"p/p_test.go": name, "bin/program": ""})
			open := func() *progress {
				p, err := openProgress(root)
				if err != nil {
					t.Fatal(err)
				}
				return p
			}

			first := open()
			first.expectRuns("before", 1)
			first.expectRuns("during", 1)
			first.finishRun("before", true)
			c.change(t, root)
			first.finishRun("during", true)

			if got := first.hasPassed("during"); got != c.isResumed {
				t.Errorf("a package that passed after the change is recorded: %t, want %t", got, c.isResumed)
			}
			if got := open().hasPassed("before"); got != c.isResumed {
				t.Errorf("a package that passed before the change counts: %t, want %t", got, c.isResumed)
			}
		})
	}
}
