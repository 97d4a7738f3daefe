package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// What must follow each other between the request for a demotion and the last refusal.
const (
	// A write to raft.db takes two syncs. The job and the change are each written by the master and
	// then by another voter, and a voter writes what it signs.
	chainSyncs = 2 * (2 + 2 + 1)
	// The two commits, the pre phase of the hooks and the signature take one round trip each. The
	// request and the map take half of one each.
	chainTrips = 5
)

// floorRound is one demotion, and the costs of its steps just before it, in milliseconds.
type floorRound struct {
	stepCosts
	closed  float64 // from the request until the last node has closed the open connection
	refused float64 // until the last node has refused a new one, too
	used    float64 // processor time of all daemons meanwhile
}

// sumChain returns the time of the steps that cannot overlap. The last one is the call that is refused.
func (r floorRound) sumChain() float64 { return chainSyncs*r.sync + chainTrips*r.trip + r.connect }

// shareWork returns the time that all processors together need for the work of the daemons.
func (r floorRound) shareWork() float64 { return r.used / float64(runtime.NumCPU()) }

// floor compares the time until all other nodes refuse a demoted node with two lower bounds.
func (b *bench) floor(ctx context.Context) error {
	node, err := b.c.Node(ctx, "node4")
	if err != nil {
		return err
	}
	var rounds []floorRound
	for range b.rounds {
		r, err := b.runFloorRound(ctx, node)
		if err != nil {
			return err
		}
		rounds = append(rounds, r)
	}
	showFloor(rounds, b.nodes-1)
	return nil
}

func (b *bench) runFloorRound(ctx context.Context, node lab.Node) (r floorRound, err error) {
	if _, err := b.command(ctx, "gnt-node", "modify", "-C", "yes", node.Name); err != nil {
		return r, err
	}
	// why-sleep: the promotion still causes work in the background.
	time.Sleep(rest)
	if r.stepCosts, err = b.measureSteps(ctx); err != nil {
		return r, err
	}
	siege, err := b.watchRefusals(ctx, node)
	if err != nil {
		return r, err
	}
	err = b.timeRefusal(ctx, node, siege, &r)
	return r, err
}

// watchRefusals connects to all other nodes with the certificate of a candidate, and returns when
// they are at rest again.
func (b *bench) watchRefusals(ctx context.Context, node lab.Node) (*kit.Siege, error) {
	l, err := kit.Steal(node)
	if err != nil {
		return nil, err
	}
	others, err := b.c.Others(ctx, node.Name)
	if err != nil {
		return nil, err
	}
	siege, err := kit.WatchRefusals(ctx, l.Caller(l.Candidate), b.c.NodedOf(others)...)
	if err != nil {
		return nil, err
	}
	return siege, wait(ctx, rest)
}

// timeRefusal demotes the node, and notes the times in r.
func (b *bench) timeRefusal(ctx context.Context, node lab.Node, siege *kit.Siege, r *floorRound) error {
	api := kit.NewRAPI(b.master)
	defer api.Close()
	before, beforeErr := readCPU(ctx, b.c)
	start := time.Now()
	job, modifyErr := api.Modify(ctx, node.Name, map[string]bool{"master_candidate": false})
	falls, siegeErr := siege.Lift(patience)
	after, afterErr := readCPU(ctx, b.c)
	if err := errors.Join(beforeErr, modifyErr, siegeErr, afterErr); err != nil {
		return err
	}
	for _, f := range falls {
		r.closed = max(r.closed, ms(f.Closed.Sub(start)))
	}
	spent := after.since(before)
	r.refused, r.used = ms(kit.Last(falls).Sub(start)), spent.noded+spent.masterd
	return api.Wait(ctx, job)
}

func showFloor(rounds []floorRound, nodes int) {
	for _, f := range []struct {
		name, unit string
		value      func(floorRound) float64
	}{
		{"one sync of a page", "ms", func(r floorRound) float64 { return r.sync }},
		{"one call on an open connection", "ms", func(r floorRound) float64 { return r.trip }},
		{"one call on a new connection", "ms", func(r floorRound) float64 { return r.connect }},
		{fmt.Sprintf("chain: %d syncs, %d round trips, a new connection", chainSyncs, chainTrips), "ms", floorRound.sumChain},
		{fmt.Sprintf("work: processor time of all daemons / %d processors", runtime.NumCPU()), "ms", floorRound.shareWork},
		{fmt.Sprintf("last of %d nodes closes its connection, after the request", nodes), "ms", func(r floorRound) float64 { return r.closed }},
		{fmt.Sprintf("last of %d nodes refuses a new one, after the request", nodes), "ms", func(r floorRound) float64 { return r.refused }},
		{"the same, against the chain", "ratio", func(r floorRound) float64 { return r.refused / r.sumChain() }},
		{"the same, against the larger of chain and work", "ratio", func(r floorRound) float64 { return r.refused / max(r.sumChain(), r.shareWork()) }},
	} {
		var values []float64
		for _, r := range rounds {
			values = append(values, f.value(r))
		}
		show(f.name, f.unit, values)
	}
}
