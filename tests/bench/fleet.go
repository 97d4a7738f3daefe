package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tools/cli"
)

// The names of the steps.
const (
	promotion    = "promotion"
	demotion     = "demotion"
	removal      = "removal"
	verification = "verify"
)

const (
	// beaconless is a lease with which no beacon, which is idle work, falls into a measurement.
	beaconless = time.Hour
	// changedNode gains and loses the role. The nodes before it are candidates, and those after it are regular.
	changedNode = 3

	// After a command the nodes do what they have put off, the last of it about a second later.
	fleetRest   = 1300 * time.Millisecond
	restPerNode = 15 * time.Millisecond
)

// step is a command that is measured.
type step struct {
	name string
	args []string
}

// listSteps returns the steps of the round in which a person is removed.
func listSteps(p person) []step {
	node := fmt.Sprint("node", changedNode+1)
	return []step{
		{promotion, []string{"gnt-node", "modify", "-C", "yes", node}},
		{demotion, []string{"gnt-node", "modify", "-C", "no", node}},
		{removal, []string{"gnt-cluster", "admin", "remove", p.name, "--yes-do-it"}},
		{verification, []string{"gnt-cluster", "verify"}},
	}
}

// fleet is a cluster of machines with real daemons and sshd.
type fleet struct {
	*bench
	name    string
	lease   time.Duration // of the map; zero selects beaconless
	members []lab.Node
	samples map[string][]sample // by the name of the step
	late    float64             // commands that have not exited with 0
}

// sample is one run of a step. Times are in milliseconds.
type sample struct {
	wall    float64
	refused float64 // from the start of a demotion until the last node refuses
	work
}

// work is what the nodes have done.
type work struct {
	daemons, sshd float64 // mean processor time on a regular node, with the programs that they have run
	handshakes    float64 // connections to all sshd; in a sample, divided by their number
}

// keepUp runs the fleet during a measurement. An empty bin stands for this code.
func (f *fleet) keepUp(ctx context.Context, nodes int, bin string, measure func() error) (err error) {
	began := time.Now()
	lease := cmp.Or(f.lease, beaconless)
	up, err := lab.Up(ctx, lab.Config{Nodes: nodes, CandidatePoolSize: changedNode, Isolation: lab.IsolationNetns, Bin: bin, MapLease: lease})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, up.Down(context.WithoutCancel(ctx))) }()
	show(fmt.Sprintf("%d nodes come up: %s", nodes, f.name), "s", []float64{time.Since(began).Seconds()})
	if f.bench, err = newBench(ctx, up.Dir(), 0); err != nil {
		return err
	}
	if f.members, err = f.c.Nodes(ctx); err != nil {
		return err
	}
	if nodes > comparedNodes {
		if err := prioritizeMasterd(f.members[:changedNode+1]); err != nil {
			return err
		}
	}
	f.samples = map[string][]sample{}
	err = measure()
	show("commands that do not exit with 0: "+f.name, "", []float64{f.late})
	return err
}

// employAll adds people, and returns when the nodes are at rest after this burst of maps.
func (f *fleet) employAll(ctx context.Context, people []person) error {
	if err := f.settle(ctx); err != nil { // the start of the other fleet may have caused an election
		return err
	}
	for _, p := range people {
		if _, err := f.runStep(ctx, step{args: []string{"gnt-cluster", "admin", "add", p.name, "--ssh-key", p.public}}); err != nil {
			return err
		}
	}
	return errors.Join(f.awaitRest(ctx), f.awaitRest(ctx))
}

func (f *fleet) awaitRest(ctx context.Context) error {
	return wait(ctx, fleetRest+time.Duration(f.nodes)*restPerNode)
}

// measureStep adds a sample, and returns when the nodes are at rest.
func (f *fleet) measureStep(ctx context.Context, s step) (err error) {
	if err := f.settle(ctx); err != nil { // the load of the last step may have caused an election
		return err
	}
	var siege *kit.Siege
	switch s.name {
	case demotion:
		if siege, err = f.watchRefusals(ctx, f.members[changedNode]); err == nil && f.nodes > comparedNodes {
			siege.PostponeConnections()
		}
	case verification:
		err = touchSSHConfigs(f.members)
	}
	if err != nil {
		return err
	}
	before, beforeErr := f.readWork()
	began := time.Now()
	took, err := f.runStep(ctx, s)
	out := sample{wall: ms(took)}
	if siege != nil {
		falls, siegeErr := siege.Lift(patience)
		out.refused, err = ms(findLastRefusal(falls).Sub(began)), errors.Join(err, siegeErr)
	}
	restErr := f.awaitRest(ctx)
	after, afterErr := f.readWork()
	out.work = work{after.daemons - before.daemons, after.sshd - before.sshd, (after.handshakes - before.handshakes) / float64(f.nodes)}
	if err = errors.Join(beforeErr, err, restErr, afterErr); err == nil {
		f.samples[s.name] = append(f.samples[s.name], out)
	}
	return err
}

// touchSSHConfigs makes the nodes run ssh -G again. They keep its answer for ten minutes.
func touchSSHConfigs(nodes []lab.Node) (err error) {
	for _, n := range nodes {
		err = errors.Join(err, os.Chtimes(filepath.Join(n.Root, "etc/ssh/ssh_config"), time.Time{}, time.Now()))
	}
	return err
}

// runStep returns the time until a command has run to its end. It repeats a verify that a change of the
// master may have aborted, as an administrator must, and the time includes all attempts.
func (f *fleet) runStep(ctx context.Context, s step) (time.Duration, error) {
	const maxAttempts = 5
	began := time.Now()
	for range maxAttempts {
		if wasAborted, err := f.attemptStep(ctx, s); err != nil || !wasAborted {
			return time.Since(began), err
		}
	}
	return 0, fmt.Errorf("the master changed during each of %d attempts", maxAttempts)
}

// attemptStep counts a change that a node has confirmed too late, and a verify that fails, and waits for
// all nodes then. Each of a hundred machines has only a small share of the processors.
func (f *fleet) attemptStep(ctx context.Context, s step) (wasAborted bool, err error) {
	_, err = f.command(ctx, s.args...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && (exit.ExitCode() == cli.ExitPending || s.name == verification) {
		fmt.Fprintf(os.Stderr, "bench: %s: %.600s\n", f.name, err)
		f.late++
		master := f.master.Name
		err = f.settle(ctx)
		wasAborted = s.name == verification && f.master.Name != master
	}
	return wasAborted, err
}

// readWork returns the work since the start of the fleet.
func (f *fleet) readWork() (w work, err error) {
	for _, n := range f.members {
		count, logErr := kit.LogSays(n, lab.SSHD, 0, "Connection from ")
		w.handshakes, err = w.handshakes+float64(count), errors.Join(err, logErr)
	}
	regular := f.members[changedNode+1:]
	for _, n := range regular {
		for pid, sum := range map[int]*float64{n.PIDs.Noded: &w.daemons, n.PIDs.Masterd: &w.daemons, n.PIDs.SSHD: &w.sshd} {
			own, ownErr := processCPU(pid)
			children, childErr := readChildrenCPU(pid)
			*sum, err = *sum+(own+children)/float64(len(regular)), errors.Join(err, ownErr, childErr)
		}
	}
	return w, err
}

// listValues returns one figure of each round.
func (f *fleet) listValues(step string, value func(sample) float64) (values []float64) {
	for _, s := range f.samples[step] {
		values = append(values, value(s))
	}
	return values
}

// keepRounds drops the samples of later rounds.
func (f *fleet) keepRounds(rounds int) {
	for step, samples := range f.samples {
		f.samples[step] = samples[:rounds]
	}
}

// findLastRefusal returns when the last node began to refuse. If its next connection is refused at once,
// that is when it closed the open one.
func findLastRefusal(falls map[netip.AddrPort]kit.Fall) (last time.Time) {
	for _, f := range falls {
		at := f.Closed
		if f.Served > 1 {
			at = f.Refused
		}
		if at.After(last) {
			last = at
		}
	}
	return last
}
