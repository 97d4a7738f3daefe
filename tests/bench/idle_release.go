package main

import (
	"context"
	"fmt"
	"slices"
)

const (
	restLease    = 3 * idleWindow // the default lease, because beacons are work at rest
	commonWindow = 2 * idleWindow // both clusters are measured for this time, which contains two beacons
)

// compareAtRest measures the processor time of two clusters without any requests, in one common window.
// One of them runs the last release. Each has one removed person in its state.
func compareAtRest(ctx context.Context, _ int) error {
	last, bin, err := buildLastRelease(ctx)
	if err != nil {
		return err
	}
	old, present := &fleet{name: last, lease: restLease}, &fleet{name: "this code", lease: restLease}
	return withPeople(1, func(people []person) error {
		return old.keepUp(ctx, comparedNodes, bin, func() error {
			return present.keepUp(ctx, comparedNodes, "", func() error { return measureAtRest(ctx, people[0], old, present) })
		})
	})
}

func measureAtRest(ctx context.Context, removed person, old, present *fleet) error {
	var pids [][]int
	var roles []string
	for _, f := range []*fleet{old, present} {
		if err := f.addAndRemove(ctx, removed); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
		ownPIDs, ownRoles, err := f.listDaemons(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
		pids, roles = slices.Concat(pids, ownPIDs), slices.Concat(roles, ownRoles)
	}

	rates, err := measureRates(ctx, pids, idleStart, commonWindow)
	if err != nil {
		return err
	}
	before := showRates(old.name+": ", roles[:old.nodes], rates[:old.nodes])
	after := showRates(present.name+": ", roles[old.nodes:], rates[old.nodes:])
	showWithTarget("processor time at rest, one removed person / that of "+old.name, "times", []float64{after / before}, releaseShare)
	return nil
}

// addAndRemove leaves a removed person in the state of the fleet.
func (f *fleet) addAndRemove(ctx context.Context, p person) error {
	if err := f.employAll(ctx, []person{p}); err != nil {
		return err
	}
	_, err := f.runStep(ctx, step{removal, []string{"gnt-cluster", "admin", "remove", p.name, "--yes-do-it"}})
	return err
}
