package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"testing"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/machines"
	"rolekey/tests/upgrade"
)

// releaseShare is the most that an operation may cost, as a share of the last release. It leaves a margin for noise.
const releaseShare = 1.1

// compareWithRelease returns a part that runs each operation on two clusters in turns. One runs the last release.
func compareWithRelease(nodes int) func(ctx context.Context, rounds int) error {
	return func(ctx context.Context, rounds int) error {
		last, bin, err := buildLastRelease(ctx)
		if err != nil {
			return err
		}
		old, present := &fleet{name: last}, &fleet{name: "this code"}
		err = withPeople(rounds, func(people []person) error {
			return old.keepUp(ctx, nodes, bin, func() error {
				return present.keepUp(ctx, nodes, "", func() error { return runInTurns(ctx, people, old, present) })
			})
		})
		if rounds := min(len(old.samples[verification]), len(present.samples[verification])); rounds > 0 {
			old.keepRounds(rounds) // the last one may have failed
			present.keepRounds(rounds)
			showComparison(old, present)
		}
		return err
	}
}

func buildLastRelease(ctx context.Context) (version, bin string, err error) {
	releases := upgrade.Releases()
	version = releases[len(releases)-1].Version
	err = machines.RunProgram(ctx, os.Stderr, func(t testing.TB) {
		checkout.RequireSSHD(t)
		bin = upgrade.Programs(t, checkout.MustFindRoot(t), version)
	})
	if err == nil {
		err = evictProgram(bin)
	}
	return version, bin, err
}

// runInTurns makes one round for each person. The order of the fleets changes with each round.
func runInTurns(ctx context.Context, people []person, fleets ...*fleet) error {
	for _, f := range fleets {
		if err := f.employAll(ctx, people); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
	}
	for _, p := range people {
		for _, s := range listSteps(p) {
			for _, f := range fleets {
				if err := f.measureStep(ctx, s); err != nil {
					return fmt.Errorf("%s: %s: %w", f.name, s.name, err)
				}
			}
		}
		slices.Reverse(fleets)
	}
	return nil
}

func showComparison(old, present *fleet) {
	wall := func(s sample) float64 { return s.wall }
	refused := func(s sample) float64 { return s.refused }
	handshakes := func(s sample) float64 { return s.handshakes }
	showBoth := func(step, figure, unit string, value func(sample) float64) {
		for _, f := range []*fleet{old, present} {
			show(fmt.Sprintf("%s, %s: %s", step, figure, f.name), unit, f.listValues(step, value))
		}
	}
	showRatio := func(name, step string, value func(sample) float64) {
		ratios := present.listValues(step, value)
		for i, by := range old.listValues(step, value) {
			ratios[i] /= by
		}
		showWithTarget(fmt.Sprintf("%s / that of %s", name, old.name), "times", ratios, releaseShare)
	}
	showBoth(demotion, "until the last node refuses", "ms", refused)
	for _, step := range []string{demotion, removal, promotion, verification} {
		showBoth(step, "whole command", "ms", wall)
		showBoth(step, "SSH handshakes for each node", "", handshakes)
		showBoth(step, "work of a regular node's daemons", "ms", func(s sample) float64 { return s.daemons })
		showBoth(step, "work of its sshd", "ms", func(s sample) float64 { return s.sshd })
	}
	showRatio("demotion until refused", demotion, refused)
	showRatio("demotion until proved", demotion, wall)
	showRatio(removal, removal, wall)
	showRatio(promotion, promotion, wall)
	showRatio(verification, verification, wall)
	show("proof: connections to each sshd", "", slices.Concat(present.listValues(demotion, handshakes), present.listValues(removal, handshakes)))
	added := present.listValues(verification, handshakes)
	for i, theirs := range old.listValues(verification, handshakes) {
		added[i] = math.Round((added[i]-theirs)*float64(old.nodes)) / float64(old.nodes)
	}
	show("verify: more SSH handshakes for each node than "+old.name, "", added)
}
