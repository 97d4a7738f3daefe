package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rolekey/masterd/state"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// patience is the time limit for the cluster to get a master.
const patience = 30 * time.Second

// pace is the time from one role change to the next.
const pace = time.Second

// keysPerDemotion is the number of revoked keys that a demotion records: an SSH key and a certificate.
const keysPerDemotion = 2

// warmUpChanges is the number of role changes that fill the history. Each change is a job, and every
// second change is a demotion.
const warmUpChanges = max(state.MaxEndedJobs, 2*state.MaxNodeKeys/keysPerDemotion)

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

// fillHistory changes roles without a pause, until the lists of ended jobs and of revoked node keys are
// full. Later changes replace their oldest records, so the state grows no more.
func (ch *changer) fillHistory(ctx context.Context) error {
	for range warmUpChanges {
		if err := ch.changeRole(ctx); err != nil {
			return err
		}
	}
	return nil
}

// changeAtPace changes a role, and waits until it is time for the next change.
func (ch *changer) changeAtPace(ctx context.Context) error {
	next := time.After(pace)
	if err := ch.changeRole(ctx); err != nil {
		return err
	}

	select {
	case <-next:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// changeRole promotes a node, or demotes the one that was promoted last.
func (ch *changer) changeRole(ctx context.Context) error {
	n, promote := ch.free[ch.made/2%len(ch.free)], ch.made%2 == 0
	job, err := ch.rapi.Modify(ctx, n.Name, map[string]bool{"master_candidate": promote})
	if err == nil {
		err = ch.rapi.Wait(ctx, job)
	}
	if err != nil {
		return fmt.Errorf("master_candidate=%t on %s: %w", promote, n.Name, err)
	}

	ch.made++
	return nil
}
