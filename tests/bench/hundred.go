package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"rolekey/internal/testing/lab"
	"rolekey/tools/cli"
)

// The changes whose cost is measured.
const (
	demotion = "demotion"
	removal  = "removal"
)

// beaconless is a lease with which no beacon, which is idle work, falls into a measurement.
const beaconless = time.Hour

// fleet is a cluster of machines with real daemons and sshd.
type fleet struct {
	*bench
	name  string
	costs map[string]*cost // by change
	late  float64          // commands that have exited with 3
}

// cost has the milliseconds of each round. All but wall are processor time, less that of an idle cluster.
type cost struct{ wall, cluster, node, daemons []float64 }

// work is the processor time that a fleet has used so far, in milliseconds.
type work struct {
	at      time.Time
	cluster float64 // all daemons and sshd, with the programs that they have run
	node    float64 // the same for the mean regular node
	daemons float64 // its noded and masterd alone
}

// measureHundred measures what a change costs on 8 nodes, in turns with the last release, and then on 100.
func measureHundred(ctx context.Context, rounds int) error {
	last, bin, err := buildLastRelease(ctx)
	if err != nil {
		return err
	}
	old, small, large := &fleet{name: "8 nodes of " + last}, &fleet{name: "8 nodes"}, &fleet{name: "100 nodes"}
	err = withPeople(rounds, func(people []person) error {
		return errors.Join(
			old.keepUp(ctx, 8, bin, func() error {
				return small.keepUp(ctx, 8, "", func() error { return changeInTurns(ctx, people, old, small) })
			}),
			large.keepUp(ctx, 100, "", func() error { return changeInTurns(ctx, people, large) }))
	})
	if err != nil {
		return err
	}
	for _, change := range []string{demotion, removal} {
		for _, f := range []*fleet{old, small, large} {
			c, name := f.costs[change], change+", "+f.name
			show(name+": wall time", "ms", c.wall, target{})
			show(name+": work of the cluster", "ms", c.cluster, target{})
			show(name+": work of a regular node", "ms", slices.Clone(c.node), target{})
			show(name+": of that, noded and masterd", "ms", c.daemons, target{})
		}
		show(change+", a regular node: this code / "+last, "times", divideEach(small.costs[change].node, old.costs[change].node), atMost(1))
		show(change+", a regular node: 100 nodes / 8", "times", divideEach(large.costs[change].node, small.costs[change].node), atMost(1.5))
	}
	return nil
}

func divideEach(values, by []float64) (ratios []float64) {
	for i, v := range values {
		ratios = append(ratios, v/by[i])
	}
	return ratios
}

// keepUp runs the fleet during a measurement.
func (f *fleet) keepUp(ctx context.Context, nodes int, bin string, measure func() error) (err error) {
	began := time.Now()
	up, err := lab.Up(ctx, lab.Config{Nodes: nodes, CandidatePoolSize: 3, Isolation: lab.IsolationNetns, Bin: bin, MapLease: beaconless})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, up.Down(context.WithoutCancel(ctx))) }()
	show(f.name+" come up", "s", []float64{time.Since(began).Seconds()}, atMost(90))
	if f.bench, err = newBench(ctx, up.Dir(), 0); err != nil {
		return err
	}
	if f.master.Short() != "node1" {
		return fmt.Errorf("%s: the first master has lost its role", f.name)
	}
	f.costs = map[string]*cost{demotion: {}, removal: {}}
	err = measure()
	show(f.name+": commands that exit with 3", "", []float64{f.late}, target{})
	return err
}

func changeInTurns(ctx context.Context, people []person, fleets ...*fleet) error {
	for _, p := range people {
		slices.Reverse(fleets)
		for _, f := range fleets {
			if err := f.measureRound(ctx, p); err != nil {
				return fmt.Errorf("%s: %w", f.name, err)
			}
		}
	}
	return nil
}

func (f *fleet) measureRound(ctx context.Context, p person) error {
	if _, err := f.runChange(ctx, "gnt-node", "modify", "-C", "yes", "node4"); err != nil {
		return err
	}
	_, employed := f.runChange(ctx, "gnt-cluster", "admin", "add", p.name, "--ssh-key", p.public)
	rested, restErr := f.awaitWork(ctx)
	idle, idleErr := f.awaitWork(ctx)
	if err := errors.Join(employed, restErr, idleErr); err != nil {
		return err
	}
	before := idle
	for change, args := range map[string][]string{
		demotion: {"gnt-node", "modify", "-C", "no", "node4"}, removal: {"gnt-cluster", "admin", "remove", p.name, "--yes-do-it"},
	} {
		took, err := f.runChange(ctx, args...)
		after, readErr := f.awaitWork(ctx)
		if err := errors.Join(err, readErr); err != nil {
			return err
		}
		c, scale := f.costs[change], ms(after.at.Sub(before.at))/ms(idle.at.Sub(rested.at))
		c.wall = append(c.wall, ms(took))
		c.cluster = append(c.cluster, after.cluster-before.cluster-scale*(idle.cluster-rested.cluster))
		c.node = append(c.node, after.node-before.node-scale*(idle.node-rested.node))
		c.daemons = append(c.daemons, after.daemons-before.daemons-scale*(idle.daemons-rested.daemons))
		before = after
	}
	return nil
}

// runChange counts a command for which a node has confirmed too late, and waits for that node. Each
// of a hundred machines has only a small share of the processors.
func (f *fleet) runChange(ctx context.Context, args ...string) (time.Duration, error) {
	began := time.Now()
	_, err := f.command(ctx, args...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == cli.ExitPending {
		f.late++
		err = f.settle(ctx)
	}
	return time.Since(began), err
}

// awaitWork reads the work when the nodes have done what they put off after a map.
func (f *fleet) awaitWork(ctx context.Context) (w work, err error) {
	nodes, err := f.c.Nodes(ctx)
	if err := errors.Join(err, wait(ctx, max(2*time.Second, time.Duration(f.nodes)*55*time.Millisecond))); err != nil {
		return w, err
	}
	const candidates = 4 // at times
	w.at = time.Now()
	for i, n := range nodes {
		for _, pid := range []int{n.PIDs.Noded, n.PIDs.Masterd, n.PIDs.SSHD} {
			own, ownErr := processCPU(pid)
			children, childErr := readChildrenCPU(pid)
			if err, w.cluster = errors.Join(err, ownErr, childErr), w.cluster+own+children; i < candidates {
				continue
			}
			if w.node += (own + children) / float64(f.nodes-candidates); pid != n.PIDs.SSHD {
				w.daemons += own / float64(f.nodes-candidates)
			}
		}
	}
	return w, err
}
