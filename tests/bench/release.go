package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"rolekey/internal/testing/checkout"
	"rolekey/internal/testing/lab"
	"rolekey/tests/machines"
	"rolekey/tests/upgrade"
)

// contender is a cluster of one release, with the milliseconds that its removals took.
type contender struct {
	*bench
	name          string
	refused, wall []float64
}

func buildLastRelease(ctx context.Context) (version, bin string, err error) {
	releases := upgrade.Releases()
	version = releases[len(releases)-1].Version
	err = machines.RunProgram(ctx, os.Stderr, func(t testing.TB) {
		checkout.RequireSSHD(t)
		bin = upgrade.Programs(t, checkout.MustFindRoot(t), version)
	})
	return version, bin, err
}

// compareWithRelease removes a person from two clusters of 8 nodes in turns. One runs the last release.
func compareWithRelease(ctx context.Context, rounds int) (err error) {
	last, bin, err := buildLastRelease(ctx)
	if err != nil {
		return err
	}
	old, present := &contender{name: last}, &contender{name: "this code"}
	for c, bin := range map[*contender]string{old: bin, present: ""} { // lab.Up builds this code
		var up *lab.Cluster
		if up, err = lab.Up(ctx, lab.Config{Nodes: 8, CandidatePoolSize: 3, Bin: bin}); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, up.Down(context.WithoutCancel(ctx))) }()
		if c.bench, err = newBench(ctx, up.Dir(), rounds); err != nil {
			return err
		}
	}
	if err := withPeople(rounds, func(all []person) error { return removeInTurns(ctx, all, old, present) }); err != nil {
		return err
	}
	var ratios []float64
	for i := range rounds {
		ratios = append(ratios, present.refused[i]/old.refused[i])
	}
	for _, c := range []*contender{old, present} {
		show("last of 8 sshd refuses a person: "+c.name, "ms", c.refused, target{})
	}
	show("the same in each pair: this code / "+last, "times", ratios, target{})
	show("admin remove, wall time: "+last, "ms", old.wall, target{})
	show("admin remove, wall time: this code", "ms", present.wall, atMost(500))
	return nil
}

// removeInTurns changes the order of the clusters with each person.
func removeInTurns(ctx context.Context, people []person, clusters ...*contender) error {
	for _, p := range people {
		slices.Reverse(clusters)
		for _, c := range clusters {
			if err := c.timeRemovals(ctx, p); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
		}
	}
	return nil
}

// timeRemovals removes a person twice: by the request, and by the command.
func (c *contender) timeRemovals(ctx context.Context, p person) error {
	nodes, err := c.c.Nodes(ctx)
	if err := errors.Join(err, c.employ(ctx, p), wait(ctx, rest)); err != nil {
		return err
	}
	if nowhere(nodes, p.blob) == nil {
		return errors.New("no node has the key before the removal")
	}
	refused, err := c.dismiss(ctx, p, nodes)
	if err := errors.Join(err, c.employ(ctx, p), wait(ctx, rest)); err != nil {
		return err
	}
	took, err := c.command(ctx, "gnt-cluster", "admin", "remove", p.name, "--yes-do-it")
	c.refused, c.wall = append(c.refused, ms(refused)), append(c.wall, ms(took))
	return errors.Join(err, nowhere(nodes, p.blob))
}
