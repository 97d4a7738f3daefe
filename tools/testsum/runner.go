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

	"rolekey/internal/testing/checkout"
	"rolekey/internal/testing/suite"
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

// commonFlags build as the Makefile does, so that Go compiles each library once. Vet is left to make
// lint. Without tables for a debugger, programs are linked in half the time. Tests wait more than
// they compute, so several run at a time even on a small machine.
var commonFlags = []string{"test", "-json", "-buildvcs=false", "-trimpath", "-vet=off", "-ldflags=-w", "-parallel=4"}

// suiteFlags come after commonFlags. Go's cache may answer only for quick tests. With -short,
// property tests try fewer cases. With empty caches, the virtual clusters get little processor time
// until all else is compiled, and their time limit allows for that.
var suiteFlags = map[suite.Suite][]string{
	suite.Quick:   {"-timeout=10m", "-p=4", "-short"},
	suite.Slow:    {"-timeout=80m", "-count=1"},
	suite.Systems: {"-timeout=4h", "-count=1"},
}

// lessGC trades memory for processor time. Real daemons would inherit it, so their tests do not get it.
const lessGC = "GOGC=400"

// runPackages runs the packages that match the patterns, each as its mode says.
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

// splitParts is the number of processes for a split or long package. The parts differ in length, and
// with more parts than processors none is idle when the first part ends.
const splitParts = 4

// splitBatch deals the tests out to several batches. The quick suite is not worth linking more than once.
func (r *runner) splitBatch(name string, tests []string) (batches []batch) {
	env := []string{"GOMAXPROCS=1", "GOGC=1000", "GOMEMLIMIT=3GiB", "GODEBUG=gcshrinkstackoff=1"}
	if r.suite == suite.Quick {
		return []batch{{[]string{name}, nil, env}}
	}
	for _, part := range listPartFlags(tests) {
		// They take the processor time that tests in real time leave.
		batches = append(batches, batch{[]string{name}, []string{"-exec=nice", part}, env})
	}
	return batches
}

// listPartFlags returns a flag for each part of the tests, which selects that part. It leaves -run to the caller.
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

// runWithRaceDetector runs packages with the detector, and then without it the tests that have
// called suite.AvoidRaceDetector.
func (r *runner) runWithRaceDetector(packages []string) error {
	env := []string{lessGC, "CGO_ENABLED=1", "GORACE=atexit_sleep_ms=50"}
	if err := r.runBatch(batch{packages, checkout.ListRaceFlags(), env}); err != nil {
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

// runBatch returns an error only for a failure that the summary does not count.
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

// listPackages returns the packages that match the patterns, by their mode, and the tests of each.
// It counts the tests of packages that this suite does not build as skipped.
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
