package main

import (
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

// runPackages runs the tests of the packages that match patterns. Each package is scheduled according
// to the mode that its testsum directive selects.
func (r *runner) runPackages(patterns []string) error {
	packages, tests, err := r.listPackages(patterns)
	if err != nil {
		return err
	}

	raced, plain := packages[ordinary], packages[noRace]
	if !r.usesRaceDetector() {
		raced, plain = nil, slices.Concat(plain, raced)
	}

	var g errgroup.Group
	g.Go(func() error { return r.runWithRaceDetector(raced) })
	g.Go(func() error { return r.runBatch(batch{packages: plain, env: []string{lessGC}}) })
	for _, name := range packages[split] {
		for _, part := range r.splitBatch(name, tests[name]) {
			g.Go(func() error { return r.runBatch(part) })
		}
	}
	if err := g.Wait(); err != nil {
		return err
	}

	return r.runClusters(packages[long], packages[alone], tests)
}

// splitParts is the number of processes among which the tests of a package in mode "split" or "long"
// are divided. The parts take different amounts of time. With more parts than CPUs, no CPU becomes idle
// when the first part finishes.
const splitParts = 4

// splitBatch divides the tests of the package name among several runs of go test. For the quick suite
// it returns a single run, since those tests are too short to justify linking the test binary
// repeatedly.
func (r *runner) splitBatch(name string, tests []string) (batches []batch) {
	env := []string{"GOMAXPROCS=1", "GOGC=1000", "GOMEMLIMIT=3GiB", "GODEBUG=gcshrinkstackoff=1"}
	if r.suite == suite.Quick {
		return []batch{{[]string{name}, nil, env}}
	}
	for _, part := range listPartFlags(tests) {
		// Run these tests under nice, so that they use only the CPU time left over by tests that depend
		// on the real clock.
		batches = append(batches, batch{[]string{name}, []string{"-exec=nice", part}, env})
	}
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
func (r *runner) runWithRaceDetector(packages []string) error {
	env := []string{lessGC, "CGO_ENABLED=1", "GORACE=atexit_sleep_ms=50", checkout.RaceExperiment}
	// The programs that tests build must not inherit the experiment.
	flags := append(checkout.ListRaceFlags(), "-exec=env -u GOEXPERIMENT")
	if err := r.runBatch(batch{packages, flags, env}); err != nil {
		return err
	}
	var g errgroup.Group
	g.SetLimit(runtime.GOMAXPROCS(0))
	for name, tests := range r.listPostponed() {
		g.Go(func() error {
			return r.runBatch(batch{[]string{name}, []string{"-run=" + formatPattern(tests)}, []string{lessGC}})
		})
	}
	return g.Wait()
}

// runBatch runs go test once and adds the results to the summary. Failed tests are not an error; it
// returns one only for a failure that the summary does not show, such as go test not starting.
func (r *runner) runBatch(b batch) error {
	if len(b.packages) == 0 {
		return nil
	}

	cmd := exec.Command("go", slices.Concat(commonFlags, suiteFlags[r.suite], b.packages, r.flags, b.flags)...)
	cmd.Env = slices.Concat(os.Environ(), []string{"CGO_ENABLED=0", suite.Variable + "=" + string(r.suite)}, b.env)
	cmd.Stderr = os.Stderr

	events, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("start go test: %w", err)
	}

	anyFailed, readErr := r.readEvents(events)
	if err := cmd.Wait(); err != nil && !anyFailed {
		return errors.Join(readErr, fmt.Errorf("go test: %w", err))
	}
	return readErr
}

// listPackages returns the packages that match the patterns, grouped by mode, and the tests of each
// package. If this suite does not build a package, the package's tests are counted as skipped.
func (r *runner) listPackages(patterns []string) (packages map[mode][]string, tests map[string][]string, err error) {
	cmd := exec.Command("go", append([]string{"list", "-buildvcs=false", "-find", "-f={{.ImportPath}} {{.Dir}}"}, patterns...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, nil, fmt.Errorf("list the packages: %w", err)
	}
	packages, tests = map[mode][]string{}, map[string][]string{}
	for line := range strings.Lines(string(out)) {
		name, dir, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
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
	}
	return packages, tests, nil
}
