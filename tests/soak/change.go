package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"rolekey/internal/testing/lab"
	"rolekey/masterd/state"
	"rolekey/tests/kit"
)

// patience is the time limit for the cluster to get a master.
const patience = 30 * time.Second

// pace is the time from one role change to the next.
const pace = time.Second

// changer promotes and demotes the nodes that are no candidates, one after the other.
type changer struct {
	rapi *kit.RAPI
	free []lab.Node
	made int // changes so far
}

func newChanger(ctx context.Context, c *kit.Cluster) (*changer, error) {
	name, _, err := c.AwaitMaster(ctx, patience, "")
	if err != nil {
		return nil, err
	}
	master, err := c.Node(ctx, name)
	if err != nil {
		return nil, err
	}
	m, err := c.ReadMap(ctx, name)
	if err != nil {
		return nil, err
	}
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	ch := &changer{rapi: kit.NewRAPI(master)}
	for _, n := range nodes {
		if !m.Has(n.Name) {
			ch.free = append(ch.free, n)
		}
	}
	if len(ch.free) == 0 {
		return nil, errors.New("all nodes are candidates")
	}
	return ch, nil
}

// fillHistory makes as many small jobs as the cluster remembers. Later jobs replace them, so
// the history grows no more.
func (ch *changer) fillHistory(ctx context.Context) error {
	const clients = 8
	errs := make([]error, clients)
	var all sync.WaitGroup
	for i := range clients {
		all.Go(func() {
			for n := 0; n < state.MaxEndedJobs/clients+1 && errs[i] == nil; n++ {
				errs[i] = ch.modify(ctx, ch.free[0], "vm_capable", n%2 == 1)
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// change promotes a node, or demotes the one that was promoted last, and waits until it is
// time for the next change.
func (ch *changer) change(ctx context.Context) error {
	next := time.After(pace)
	n := ch.free[ch.made/2%len(ch.free)]
	if err := ch.modify(ctx, n, "master_candidate", ch.made%2 == 0); err != nil {
		return err
	}
	ch.made++
	select {
	case <-next:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (ch *changer) modify(ctx context.Context, n lab.Node, flag string, on bool) error {
	job, err := ch.rapi.Modify(ctx, n.Name, map[string]bool{flag: on})
	if err == nil {
		err = ch.rapi.Wait(ctx, job)
	}
	if err != nil {
		return fmt.Errorf("%s=%t on %s: %w", flag, on, n.Name, err)
	}
	return nil
}
