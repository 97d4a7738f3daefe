package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"rolekey/tests/ganeti"
	"rolekey/tests/harness/machines"
)

// comparedNodes is the usual size of the clusters that are compared.
const comparedNodes = 8

// machineParts share one cluster of Debian's Ganeti, which takes minutes to set up.
var machineParts = []string{"ganeti", "ansible", "adoption"}

// measureOnMachines measures Ganeti and Ansible, lets Rolekey adopt and release the cluster, and
// measures Rolekey on the same machines.
func measureOnMachines(ctx context.Context, p plan) error {
	var problems error
	err := machines.RunProgram(ctx, os.Stderr, func(t testing.TB) {
		c := ganeti.Start(t, ganeti.Spec{System: machines.Debian12.With("ansible").OnDisk(), Nodes: p.machines})
		runEverywhere(t, c, "! systemctl is-active cron || systemctl stop cron") // it starts Ganeti's watcher
		// runPart keeps the failure of one part from ending the others.
		runPart := func(name string, f func(t testing.TB, rounds int)) {
			if measuring = name; p.has(name) {
				if err := machines.RunProgram(ctx, os.Stderr, func(t testing.TB) { f(t, countRounds(name, p.rounds)) }); err != nil {
					problems = errors.Join(problems, fmt.Errorf("%s: %w", name, err))
				}
			}
		}
		var ganetiTimes timings
		var ganetiRest byDaemon
		var ansibleTimes []float64
		runPart("ganeti", func(t testing.TB, rounds int) {
			ganetiRest = measureRest(t, c)
			ganetiTimes = timeGaneti(t, c, rounds)
		})
		runPart("ansible", func(t testing.TB, rounds int) { ansibleTimes = timeAnsible(t, c, rounds) })
		adopted := timeCommand(t, c.Node(1), c.Adopt())
		runPart("adoption", func(t testing.TB, rounds int) { showAdoption(t, c, adopted, rounds) })
		if p.has("ganeti") || p.has("ansible") {
			separateClusters(t, c)
		}
		runPart("ganeti", func(t testing.TB, rounds int) { compareWithGaneti(t, c, ganetiTimes, ganetiRest, rounds) })
		runPart("ansible", func(t testing.TB, rounds int) { compareWithAnsible(t, c, ansibleTimes, rounds) })
	})
	return errors.Join(problems, err)
}

// separateClusters leaves a Rolekey cluster with its default settings beside the Ganeti cluster.
func separateClusters(t testing.TB, c *ganeti.Cluster) {
	ganeti.Must(t, c.Node(1), "rolekey ganeti release")
	ganeti.Must(t, findMaster(t, c), "rolekey cluster modify --ssh-reach=candidates --candidate-pool-size=3")
}

// findMaster returns Rolekey's master.
func findMaster(t testing.TB, c *ganeti.Cluster) *machines.Machine {
	name := strings.TrimSpace(ganeti.Must(t, c.Node(1), "rolekey cluster getmaster"))
	i := slices.IndexFunc(c.Machines, func(m *machines.Machine) bool { return ganeti.FullName(m) == name })
	if i < 0 {
		t.Fatalf("Rolekey's master is %q", name)
	}
	return c.Machines[i]
}

func runEverywhere(t testing.TB, c *ganeti.Cluster, command string) {
	for _, m := range c.Machines {
		ganeti.Must(t, m, command)
	}
}

// timeCommand measures inside the machine, so that entering it does not count. The command must succeed.
func timeCommand(t testing.TB, m *machines.Machine, command string) time.Duration {
	took, _ := timeAndRead(t, m, command)
	return took
}

// timeAndRead is like timeCommand, and also returns the command's output.
func timeAndRead(t testing.TB, m *machines.Machine, command string) (time.Duration, string) {
	r := ganeti.Run(t, m, "began=${EPOCHREALTIME/./}; "+command+" >&2 && echo $((${EPOCHREALTIME/./} - began))")
	micros, err := strconv.ParseInt(strings.TrimSpace(r.Stdout), 10, 64)
	if r.Code != 0 || err != nil {
		t.Fatalf("%s# %s\nexit code %d\n%s", m.Name, command, r.Code, r.Stderr)
	}
	return time.Duration(micros) * time.Microsecond, r.Stderr
}

// showPair prints a figure of another tool, that of Rolekey, and the ratio of their medians.
func showPair(what, unit, other string, theirs, ours []float64) {
	show(what+": "+other, unit, theirs)
	show(what+": Rolekey", unit, ours)
	var ratios []float64
	if len(theirs) > 0 && len(ours) > 0 {
		ratios = []float64{median(theirs) / median(ours)} // show has sorted them
	}
	show(what+": "+other+" / Rolekey", "times", ratios)
}

// pause lets time pass.
func pause(t testing.TB, d time.Duration) {
	select {
	case <-time.After(d):
	case <-t.Context().Done():
		t.Fatal(context.Cause(t.Context()))
	}
}
