package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/waittest"
)

// outage is one way in which a cluster loses its master.
type outage struct {
	what    string
	signal  syscall.Signal
	healthy bool // whether the voter that failed last has the log again
	share   int  // the rounds are divided by this
	target  target
}

var outages = []outage{
	{"master killed, until another commits", syscall.SIGKILL, true, 1, noTarget},
	{"the same, just after another voter's restart", syscall.SIGKILL, false, 4, noTarget},
	{"master silent, until another commits", syscall.SIGSTOP, true, 7, 7000}, // docs/performance.rst promises seven seconds
}

// failover measures how long the cluster is without a master.
func (b *bench) failover(ctx context.Context) error {
	for _, o := range outages {
		var times []float64
		for range (b.rounds + o.share - 1) / o.share {
			took, err := b.loseMaster(ctx, o)
			if err != nil {
				return fmt.Errorf("%s: %w", o.what, err)
			}
			times = append(times, ms(took))
		}
		showWithTarget(o.what, "ms", times, o.target)
	}
	return nil
}

// compareFailover causes each outage in two clusters in turns. One runs the last release.
func compareFailover(ctx context.Context, rounds int) error {
	last, bin, err := buildLastRelease(ctx)
	if err != nil {
		return err
	}
	old, present := &fleet{name: last}, &fleet{name: "this code"}
	compare := func() error {
		for _, o := range outages {
			times, order := map[*fleet][]float64{}, []*fleet{old, present}
			for range (rounds + o.share - 1) / o.share {
				for _, f := range order {
					took, err := f.loseMaster(ctx, o)
					if err != nil {
						return fmt.Errorf("%s: %s: %w", f.name, o.what, err)
					}
					times[f] = append(times[f], ms(took))
				}
				slices.Reverse(order)
			}
			show(o.what+": "+old.name, "ms", times[old])
			showWithTarget(o.what+": "+present.name, "ms", times[present], o.target)
		}
		return nil
	}
	return old.keepUp(ctx, 5, bin, func() error { return present.keepUp(ctx, 5, "", compare) })
}

// loseMaster times one outage, and starts the old master again.
func (b *bench) loseMaster(ctx context.Context, o outage) (time.Duration, error) {
	if o.healthy {
		if err := b.c.AwaitIdle(ctx, patience); err != nil {
			return 0, err
		}
	}
	old := b.master.Name
	took, err := b.timeOutage(ctx, o.signal)
	if err := errors.Join(err, b.c.Kill(ctx, old, lab.Masterd), b.c.Start(ctx, old)); err != nil {
		return 0, err
	}
	return took, b.settle(ctx)
}

// timeOutage signals the master's masterd, and waits until another one has committed a change.
func (b *bench) timeOutage(ctx context.Context, signal syscall.Signal) (time.Duration, error) {
	others, err := b.c.Others(ctx, b.master.Name, "node4", "node5")
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	begin := time.Now()
	if err := b.c.Signal(ctx, b.master.Name, lab.Masterd, signal); err != nil {
		return 0, err
	}
	_, err = waittest.Wait{Limit: patience, Every: 5 * time.Millisecond}.Poll(ctx, func() error { return works(ctx, others) })
	return time.Since(begin), err
}

// handover moves the master role to another voter with the command, and waits until that voter
// has committed a change.
func (b *bench) handover(ctx context.Context) error {
	var took, accepted []float64
	for range b.rounds {
		others, err := b.c.Others(ctx, b.master.Name, "node4", "node5")
		if err != nil {
			return err
		}
		b.master = others[0] // the node on which the command runs
		begin := time.Now()
		d, err := b.command(ctx, "gnt-cluster", "master-failover")
		if err != nil {
			return err
		}
		if err := works(ctx, others[:1]); err != nil {
			return err
		}
		accepted = append(accepted, ms(time.Since(begin)))
		took = append(took, ms(d))
		if err := b.settle(ctx); err != nil {
			return err
		}
	}
	show("gnt-cluster master-failover: wall time of the command", "ms", took)
	show("from its start to a change accepted by the new master", "ms", accepted)
	return nil
}

// works returns nil if one of the nodes has committed a change.
func works(ctx context.Context, nodes []lab.Node) error {
	var errs []error
	for _, n := range nodes {
		r := kit.NewRAPI(n)
		_, err := r.Modify(ctx, "node5", map[string]bool{"drained": false})
		r.Close()
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
