package main

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"rolekey/internal/testing/suite"
)

// overloadVar asks for more clusters at a time than a small machine can serve, which finds faults of timing.
const overloadVar = "ROLEKEY_OVERLOAD"

// countSlots returns how many tests with real daemons run at a time. A cluster waits for part of the time.
func countSlots() int { return runtime.GOMAXPROCS(0) * 3 / 2 }

// runClusters runs the packages with real daemons. A slot is a process that runs one test at a time,
// so a test has its slot from the start, and never waits for another.
func (r *runner) runClusters(long, others []string, tests map[string][]string) error {
	all := slices.Concat(long, others)
	switch {
	case len(all) == 0 || r.suite == suite.Quick: // it has only one cluster
		return r.runBatch(batch{packages: all})
	case r.overload:
		return r.runBatch(batch{packages: all, flags: []string{"-p=3"}})
	case r.suite == suite.Systems: // some packages need the whole machine, such as those with an emulator
		return r.runBatch(batch{packages: all, flags: []string{"-p=1", fmt.Sprint("-parallel=", countSlots())}})
	}
	compileTests(all)
	var g errgroup.Group
	g.SetLimit(countSlots())
	start := func(name string, flags ...string) {
		g.Go(func() error { return r.runBatch(batch{packages: []string{name}, flags: append(flags, "-parallel=1")}) })
	}
	for _, name := range long {
		for _, part := range listPartFlags(tests[name]) {
			start(name, part)
		}
	}
	for _, name := range others {
		start(name)
	}
	return g.Wait()
}

// compileTests fills Go's cache, so that the compiler does not compete with the first clusters.
func compileTests(packages []string) {
	cmd := exec.Command("go", append([]string{"list", "-buildvcs=false", "-trimpath", "-test", "-export"}, packages...)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	_ = cmd.Run() // go test reports what does not compile
}
