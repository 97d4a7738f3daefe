package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"rolekey/tests/harness/kit"
)

// stepSamples is how often each step is timed in one round.
const stepSamples = 9

// stepCosts are the times of single steps, in milliseconds.
type stepCosts struct {
	sync    float64 // write one page of a file, and wait for the disk
	trip    float64 // a call on an open connection
	connect float64 // a call on a new one
}

// measureSteps times the steps on the cluster's disk, and with the master's noded.
func (b *bench) measureSteps(ctx context.Context) (c stepCosts, err error) {
	caller, to := kit.Caller{From: netip.MustParseAddr(b.master.Address)}, b.c.Noded(b.master)
	conn, err := caller.Open(ctx, to)
	if err != nil {
		return c, err
	}
	defer conn.Close()
	var syncErr, tripErr, connectErr error
	c.sync, syncErr = timeSync(b.c.Dir())
	c.trip, tripErr = timeStep(func() error { return checkServed(conn.Do(ctx, http.MethodGet, "/v1/health", nil, nil)) })
	c.connect, connectErr = timeStep(func() error { return checkServed(caller.Call(ctx, to, http.MethodGet, "/v1/health", nil, nil)) })
	return c, errors.Join(syncErr, tripErr, connectErr)
}

func checkServed(a kit.Answer, err error) error {
	if err == nil && !a.OK() {
		return fmt.Errorf("noded does not tell its health: %s", a)
	}
	return err
}

// timeSync overwrites a page of a file in dir and syncs it, as raft's store does.
func timeSync(dir string) (_ float64, err error) {
	f, err := os.CreateTemp(dir, "floor-")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	page := make([]byte, os.Getpagesize())
	return timeStep(func() error {
		page[0]++
		if _, err := f.WriteAt(page, 0); err != nil {
			return err
		}
		return os.NewSyscallError("fdatasync", unix.Fdatasync(int(f.Fd())))
	})
}

// timeStep returns the median time of a step.
func timeStep(step func() error) (float64, error) {
	var took []float64
	for range stepSamples {
		start := time.Now()
		if err := step(); err != nil {
			return 0, err
		}
		took = append(took, ms(time.Since(start)))
	}
	slices.Sort(took)
	return median(took), nil
}
