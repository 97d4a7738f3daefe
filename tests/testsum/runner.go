package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/suite"
)

// runner runs go test for one suite, and adds the output to its summary.
type runner struct {
	*summary
	suite    suite.Suite
	flags    []string // the caller's flags for go test
	overload bool
}

// batch is one run of go test.
type batch struct {
	packages []string
	flags    []string
	env      []string

	// inBackground makes the run use only the processor time that other processes leave over.
	inBackground bool
}

// commonFlags are the arguments for every run of go test. The build flags match the Makefile's, so that
// each library is compiled only once. Vet is off because "make lint" runs it. -ldflags=-w omits debug
// information, which halves the link time. The tests mostly wait rather than compute, so several run in
// parallel even on a small machine.
var commonFlags = []string{"test", "-json", "-buildvcs=false", "-trimpath", "-vet=off", "-ldflags=-w", "-parallel=4"}

// suiteFlags are the go test flags that each suite adds to commonFlags. Only the quick suite may use
// cached test results. That suite also passes -short, which makes property tests try fewer cases.
//
// The timeouts allow for an empty build cache. In that case, the tests of simulated clusters get little
// CPU time until everything else is compiled.
var suiteFlags = map[suite.Suite][]string{
	suite.Quick:   {"-timeout=10m", "-p=4", "-short"},
	suite.Slow:    {"-timeout=80m", "-count=1"},
	suite.Systems: {"-timeout=4h", "-count=1"},
}

// lessGC is an environment setting that makes tests use less CPU time and more memory. It is not set
// for tests that start real daemons, because the daemons would inherit it.
const lessGC = "GOGC=400"

// resume makes the runner omit the packages that have passed for the tree at root, and record those that
// pass.
func (r *runner) resume(root string) (err error) {
	if r.progress, err = openProgress(root); err != nil {
		return fmt.Errorf("read which packages have passed: %w", err)
	}
	all, err := readOutput("go", "list", "-buildvcs=false", "-find", "./...")
	r.allPackages = strings.Fields(string(all))
	return err
}

// runPackages runs the tests of the packages that match patterns. Each package is scheduled according
// to the mode that its testsum directive selects.
func (r *runner) runPackages(ctx context.Context, patterns []string) error {
	packages, tests, err := r.listPackages(patterns)
	if err != nil {
		return err
	}

	raced, plain := packages[ordinary], packages[noRace]
	if !r.usesRaceDetector() {
		raced, plain = nil, slices.Concat(plain, raced)
	}

	var first, background errgroup.Group
	for _, name := range packages[split] {
		for _, part := range r.splitBatch(name, tests[name]) {
			g := &first
			if part.inBackground {
				g = &background
			}
			g.Go(func() error { return r.runBatch(ctx, part) })
		}
	}
	first.Go(func() error { return r.runWithRaceDetector(ctx, raced) })
	first.Go(func() error { return r.runBatch(ctx, batch{packages: plain, env: []string{lessGC}}) })

	if err = first.Wait(); err == nil {
		err = r.runClusters(ctx, packages[long], packages[alone], tests)
	}
	return errors.Join(err, background.Wait())
}

// splitParts is the number of processes among which the tests of a package in mode "split" or "long"
// are divided. The parts take different amounts of time. With more parts than CPUs, no CPU becomes idle
// when the first part finishes.
const splitParts = 4

// splitBatch divides the tests of the package name among several runs of go test in the background. For
// the quick suite it returns a single ordinary run, since those tests are too short to justify linking the
// test binary repeatedly.
func (r *runner) splitBatch(name string, tests []string) (batches []batch) {
	env := []string{"GOMAXPROCS=1", "GOGC=1000", "GOMEMLIMIT=3GiB", "GODEBUG=gcshrinkstackoff=1"}
	if r.suite == suite.Quick {
		return []batch{{packages: []string{name}, env: env}}
	}

	for _, part := range listPartFlags(tests) {
		batches = append(batches, batch{packages: []string{name}, flags: []string{part}, env: env, inBackground: true})
	}
	r.expectRuns(name, len(batches)-1) // listPackages has announced one
	return batches
}

// listPartFlags divides tests into up to splitParts parts, and returns for each part a go test flag
// that selects it. It uses -skip, so that the user can still pass -run.
func listPartFlags(tests []string) (flags []string) {
	for part := range splitParts {
		others := slices.DeleteFunc(slices.Clone(tests), func(name string) bool { return suite.ChoosePart(name, splitParts) == part })
		if len(others) < len(tests) {
			flags = append(flags, "-skip="+formatPattern(others))
		}
	}
	return flags
}

// formatPattern returns the regular expression that matches exactly these tests.
func formatPattern(tests []string) string { return "^(" + strings.Join(tests, "|") + ")$" }

func (r *runner) usesRaceDetector() bool {
	if r.suite == suite.Quick {
		return false
	}
	_, err := exec.LookPath("gcc")
	if err != nil {
		r.printf("the race detector is off, because gcc is not installed\n")
	}
	return err == nil
}

// runWithRaceDetector runs packages with the race detector. It then reruns, without the detector, the
// tests that skipped themselves by calling suite.AvoidRaceDetector.
func (r *runner) runWithRaceDetector(ctx context.Context, packages []string) error {
	env := []string{lessGC, "CGO_ENABLED=1", "GORACE=atexit_sleep_ms=50", checkout.RaceExperiment}
	// The programs that tests build must not inherit the experiment.
	flags := append(checkout.ListRaceFlags(), "-exec=env -u GOEXPERIMENT")
	if err := r.runBatch(ctx, batch{packages: packages, flags: flags, env: env}); err != nil {
		return err
	}
	var g errgroup.Group
	g.SetLimit(runtime.GOMAXPROCS(0))
	for name, tests := range r.listPostponed() {
		g.Go(func() error {
			return r.runBatch(ctx, batch{packages: []string{name}, flags: []string{"-run=" + formatPattern(tests)}, env: []string{lessGC}})
		})
	}
	return g.Wait()
}

// runBatch runs go test once and adds the results to the summary. Failed tests are not an error; it
// returns one only for a failure that the summary does not show, such as go test not starting.
func (r *runner) runBatch(ctx context.Context, b batch) error {
	if len(b.packages) == 0 {
		return nil
	}

	cmd := exec.CommandContext(ctx, "go", slices.Concat(commonFlags, suiteFlags[r.suite], b.packages, r.flags, b.flags)...)
	cmd.Env = slices.Concat(os.Environ(), []string{"CGO_ENABLED=0", suite.Variable + "=" + string(r.suite)}, b.env)
	cmd.Stderr = os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // go test then deletes its files

	events, err := cmd.StdoutPipe()
	switch {
	case err == nil && b.inBackground:
		err = startInBackground(cmd)
	case err == nil:
		err = cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("start go test: %w", err)
	}

	anyFailed, readErr := r.readEvents(events, b.inBackground)
	if err := cmd.Wait(); err != nil && !anyFailed {
		return errors.Join(readErr, fmt.Errorf("go test: %w", err))
	}
	return readErr
}

// listPackages returns the packages that match the patterns, grouped by mode, and the tests of each
// package. If this suite does not build a package, the package's tests are counted as skipped. It omits
// the packages that have passed in an earlier run, if the runner resumes one.
func (r *runner) listPackages(patterns []string) (packages map[mode][]string, tests map[string][]string, err error) {
	out, err := readOutput("go", append([]string{"list", "-buildvcs=false", "-find", "-f={{.ImportPath}} {{.Dir}}"}, patterns...)...)
	if err != nil {
		return nil, nil, err
	}

	packages, tests = map[mode][]string{}, map[string][]string{}
	for line := range strings.Lines(string(out)) {
		name, dir, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		if r.progress.hasPassed(name) {
			r.resumed++
			continue
		}

		source, err := readTestSource(dir)
		if err != nil {
			return nil, nil, err
		}
		if source.noQuick && r.suite == suite.Quick {
			r.skipped += len(source.tests)
			r.unbuilt += len(source.tests)
			continue
		}

		packages[source.mode] = append(packages[source.mode], name)
		tests[name] = source.tests
		r.expectRuns(name, 1)
	}
	return packages, tests, nil
}
