package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"rolekey/tests/harness/suite"
)

// overloadVar is the environment variable that, if set to 1, runs more test clusters at once than a
// small machine can handle. This exposes timing bugs.
const overloadVar = "ROLEKEY_OVERLOAD"

// countSlots returns how many tests with real daemons may run concurrently. The number can exceed the
// CPU count, because a test cluster spends part of its time waiting.
func countSlots() int { return runtime.GOMAXPROCS(0) * 3 / 2 }

// runClusters runs the packages whose tests start real daemons. The parameter long lists the
// long-running packages, which start first and are split into parts. By default, up to countSlots
// processes run at once. Each process runs one test at a time, so a test that has started never waits
// for another.
func (r *runner) runClusters(ctx context.Context, long, others []string, tests map[string][]string) error {
	all := slices.Concat(long, others)
	switch {
	case len(all) == 0 || r.suite == suite.Quick: // the quick suite starts only one cluster, so it needs no limit
		return r.runBatch(ctx, batch{packages: all})
	case r.overload:
		return r.runBatch(ctx, batch{packages: all, flags: []string{"-p=3"}})
	case r.suite == suite.Systems:
		// Run one package at a time, because some need the whole machine, such as those that start an
		// emulator.
		return r.runBatch(ctx, batch{packages: all, flags: []string{"-p=1", fmt.Sprint("-parallel=", countSlots())}})
	}

	compileTests(ctx, all)
	var g errgroup.Group
	g.SetLimit(countSlots())
	start := func(name string, flags ...string) {
		g.Go(func() error {
			return r.runBatch(ctx, batch{packages: []string{name}, flags: append(flags, "-parallel=1")})
		})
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

// compileTests compiles the tests of packages into Go's build cache, so that the compiler does not
// compete for CPU time with the first test clusters.
func compileTests(ctx context.Context, packages []string) {
	cmd := exec.CommandContext(ctx, "go", append([]string{"list", "-buildvcs=false", "-trimpath", "-test", "-export"}, packages...)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	_ = cmd.Run() // go test will report any compile errors
}
