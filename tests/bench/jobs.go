package main

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"rolekey/tests/harness/kit"
)

const (
	clients   = 32  // number of clients; each submits a job when its previous one has ended
	smallJobs = 600 // number of jobs in one round
)

// jobs measures how many small jobs a cluster with one candidate executes per second. A small job
// sets a flag that is already set. It is queued, planned and recorded, but changes nothing on
// the nodes.
func (b *bench) jobs(ctx context.Context) error {
	var many, one []float64
	for range max(3, b.rounds/2) {
		took, err := b.crowd(ctx, clients, smallJobs)
		if err != nil {
			return err
		}
		many = append(many, smallJobs/took.Seconds())
		if took, err = b.crowd(ctx, 1, smallJobs/4); err != nil {
			return err
		}
		one = append(one, smallJobs/4/took.Seconds())
	}
	show("small jobs from 32 clients at once, one candidate", "jobs/s", many)
	show("small jobs from one client, each after the last has ended", "jobs/s", one)
	return nil
}

// crowd lets the clients execute this number of jobs, and returns how long that took.
func (b *bench) crowd(ctx context.Context, clients, jobs int) (time.Duration, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var left atomic.Int64
	left.Store(int64(jobs))
	var all sync.WaitGroup
	start := time.Now()
	for range clients {
		all.Go(func() {
			r := kit.NewRAPI(b.master)
			defer r.Close()
			for left.Add(-1) >= 0 && ctx.Err() == nil {
				if err := oneJob(ctx, r, b.master.Name); err != nil {
					cancel(err)
				}
			}
		})
	}
	all.Wait()
	return time.Since(start), context.Cause(ctx)
}

func oneJob(ctx context.Context, r *kit.RAPI, node string) error {
	job, err := r.Modify(ctx, node, map[string]bool{"vm_capable": true})
	if err != nil {
		return err
	}
	return r.Wait(ctx, job)
}
