// Command bench measures Rolekey on this machine: how fast a role takes effect and ends, how
// that depends on the cluster's size, the cost of the gate and of the daemons, how long the
// cluster is without a master, and how it compares with Ganeti and Ansible. It prints a table in
// reStructuredText with one row for each figure: the median, the smallest and the largest value,
// the number of values, the load of the machine at that moment, and the target, if any.
//
//	bench [-n ROUNDS] [-only PART,PART...] [-machines NODES]
//
// All nodes share this machine's processors and disk. So compare figures only with those of the
// same machine and layout. If a part cannot be measured, the others go on; the end of the output
// gives the reason, and the exit status is 1. A missed target is shown, but is not an error.
// tests/bench/README.rst explains each figure.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/lab"
)

// layout is a cluster, with the parts that are measured in it, in this order.
type layout struct {
	cfg   lab.Config
	parts []part
}

// part is a set of figures that -only can select by its name.
type part struct {
	name string
	run  func(b *bench, ctx context.Context) error
}

var layouts = []layout{
	{lab.Config{Nodes: 5, CandidatePoolSize: 3}, []part{
		{"memory", (*bench).memory},
		{"roles", (*bench).roles},
		{"floor", (*bench).floor},
		{"start", (*bench).coldStart},
		{"authorize", (*bench).authorize},
		{"handover", (*bench).handover},
		{"failover", (*bench).failover},
	}},
	{lab.Config{Nodes: 8, CandidatePoolSize: 3}, []part{
		{"removal", (*bench).removal},
		{"people", (*bench).people},
		{"renew", (*bench).renew},
		{"grants", (*bench).grants},
	}},
	{lab.Config{Nodes: 1}, []part{{"jobs", (*bench).jobs}, {"thousand", (*bench).thousand}}},
}

// alone are the parts that create their own environment.
var alone = []struct {
	name string
	run  func(ctx context.Context, rounds int) error
}{
	{"growth", growth},
	{"release", compareWithRelease(comparedNodes)},
	{"hundred", compareWithRelease(100)},
	{"tags", measureTags},
	{"busy", measureBusy},
	{"journal", compareFailedLogins},
	{"logins", compareLoginWrites},
	{"history", compareFullHistory},
	{"snapshot", measureSnapshots},
	{"election", compareFailover},
	{"sessions", insideEach("sessions", 8, 32)},
	{"reach", insideEach("reach", 8)},
	{"rapi", remoteAPI},
	{"audit", compareSearches},
	{"idle", insideEach("idle", 8)},
	{"rest", compareAtRest},
	{"gate", func(ctx context.Context, _ int) error { return gate(ctx) }},
}

// usualRounds are the rounds of the parts without -n. Those that are not listed have 10.
var usualRounds = map[string]int{
	"adoption":  3,
	"ansible":   5,
	"audit":     9,
	"authorize": 3,
	"busy":      3,
	"election":  42,
	"failover":  20,
	"ganeti":    3,
	"growth":    4,
	"history":   20,
	"hundred":   3,
	"jobs":      6,
	"journal":   3,
	"logins":    3,
	"people":    5,
	"rapi":      5,
	"reach":     6,
	"release":   9,
	"sessions":  3,
	"tags":      5,
	"thousand":  6,
}

// countRounds returns the rounds of a part. asked is the value of -n.
func countRounds(part string, asked int) int { return cmp.Or(asked, usualRounds[part], 10) }

// plan is what the options ask for.
type plan struct {
	parts    []string
	rounds   int // zero: the usual ones
	machines int
}

func (p plan) has(part string) bool { return slices.Contains(p.parts, part) }

func main() {
	lab.Main(map[string]lab.Helper{"measure": measure, "model": runModel})
	rounds := flag.Int("n", 0, "rounds of each measurement; 0: as many as suit each part")
	nodes := flag.Int("machines", comparedNodes, "nodes of the parts "+strings.Join(machineParts, ", "))
	only := flag.String("only", "", "measure these parts, separated by commas: "+strings.Join(partNames(), ", "))
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	code := run(ctx, *only, plan{rounds: *rounds, machines: *nodes})
	stop()
	os.Exit(code)
}

func partNames() (names []string) {
	for _, l := range layouts {
		for _, p := range l.parts {
			names = append(names, p.name)
		}
	}
	for _, p := range alone {
		names = append(names, p.name)
	}
	return append(names, machineParts...)
}

// chosen returns the parts that -only selects.
func chosen(only string) ([]string, error) {
	if only == "" {
		return partNames(), nil
	}
	names := strings.Split(only, ",")
	for _, n := range names {
		if !slices.Contains(partNames(), n) {
			return nil, fmt.Errorf("no part %q: want some of %s", n, strings.Join(partNames(), ", "))
		}
	}
	return names, nil
}

func run(ctx context.Context, only string, p plan) int {
	var err error
	switch p.parts, err = chosen(only); {
	case err != nil:
		return failed(err)
	case p.rounds < 0:
		return failed(fmt.Errorf("-n %d: want at least one round", p.rounds))
	case p.machines < 4 || p.machines > 32:
		return failed(fmt.Errorf("-machines %d: want 4 to 32", p.machines))
	}
	bin, err := checkout.Programs.Build()
	if err == nil {
		err = evictProgram(bin)
	}
	if err != nil {
		return failed(err)
	}
	fmt.Print(machine(), "\n\n")
	if err := runStages(ctx, listStages(p)); err != nil {
		return failed(err)
	}
	return 0
}

// stage is some parts that share a set-up.
type stage struct {
	parts []string
	run   func(ctx context.Context) error
}

// listStages returns the stages that have a chosen part.
func listStages(p plan) (stages []stage) {
	add := func(parts []string, run func(ctx context.Context, parts []string) error) {
		if parts = slices.DeleteFunc(slices.Clone(parts), func(name string) bool { return !p.has(name) }); len(parts) > 0 {
			stages = append(stages, stage{parts, func(ctx context.Context) error { return run(ctx, parts) }})
		}
	}
	for _, l := range layouts {
		var names []string
		for _, part := range l.parts {
			names = append(names, part.name)
		}
		add(names, func(ctx context.Context, parts []string) error { return inside(ctx, l.cfg, p.rounds, parts...) })
	}
	for _, part := range alone {
		add([]string{part.name}, func(ctx context.Context, _ []string) error { return part.run(ctx, countRounds(part.name, p.rounds)) })
	}
	add(machineParts, func(ctx context.Context, _ []string) error { return measureOnMachines(ctx, p) })
	return stages
}

// runStages prints the table, and how long each stage took. It returns why figures are missing.
func runStages(ctx context.Context, stages []stage) (missing error) {
	printHeader()
	var times strings.Builder
	for _, s := range stages {
		names, began := strings.Join(s.parts, ", "), time.Now()
		measuring = s.parts[0]
		if err := cmp.Or(s.run(ctx), ctx.Err()); err != nil {
			missing = errors.Join(missing, fmt.Errorf("NOT MEASURED, or not wholly: %s: %w", names, err))
		}
		fmt.Fprintf(&times, "- %s: %.0f s\n", names, time.Since(began).Seconds())
		if ctx.Err() != nil {
			break
		}
	}
	printBorder()
	fmt.Print("\nThe parts took:\n\n", times.String())
	return missing
}

// failed prints why a figure is missing.
func failed(err error) int {
	fmt.Fprintln(os.Stderr, "bench:", err)
	return 1
}
