package jobs

import (
	"context"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// A login that began with the old key must not fail because only the new key is left. So
// both keys are accepted until no such login is under way. First, no candidate may have
// an ssh process left that could have read its configuration before the new key was in
// it, and has not connected yet. Then, every login that was under way on any node must
// be decided.
//
// Both keys are accepted for at least overlapFloor, because a node does not see
// everything, and for at most overlapHold, also when a node cannot tell. Meanwhile the
// map is delivered again, every overlapPause, to nodes that have not confirmed it. The
// key of a lost role is removed at once.
const (
	overlapFloor = 300 * time.Millisecond
	overlapHold  = 5 * time.Second
	overlapPause = 500 * time.Millisecond
)

// settlesAtOnce is the number of nodes that are asked at the same time.
const settlesAtOnce = 64

// hold waits until the old keys can be removed or the renewal is canceled.
func (g *roll) hold(ctx context.Context, spread Spread) (err error) {
	limit, stop := g.whileHeld(ctx)
	defer stop()
	s := g.c.State()
	at := s.Head().Version
	var clients, servers []cluster.NodeID // nodes that may still need the old keys
	for _, n := range s.Candidates() {
		clients = append(clients, n.UUID)
	}
	for _, n := range s.SortedNodes() {
		if !n.Flags.Offline {
			servers = append(servers, n.UUID)
		}
	}
	for {
		if spread.Done == spread.All {
			floor, stop := context.WithTimeout(limit, overlapFloor)
			if clients = g.unsettled(limit, at, clients, true); len(clients) == 0 {
				<-floor.Done()
			}
			stop()
			if len(clients) == 0 && limit.Err() == nil {
				servers = g.unsettled(limit, at, servers, false)
			}
			if len(clients)+len(servers) == 0 {
				return nil
			}
		}
		if wait(limit, time.After(overlapPause)) != nil {
			return context.Cause(ctx) // nil: the time is over
		}
		if spread.Done == spread.All {
			continue
		}
		if spread, err = g.c.Republish(limit); err != nil && limit.Err() == nil {
			return err
		}
	}
}

// whileHeld returns a context that ends after overlapHold, or when the renewal is
// canceled. stop ends the goroutine behind it and waits for it.
func (g *roll) whileHeld(ctx context.Context) (limit context.Context, stop func()) {
	limit, cancel := context.WithTimeout(ctx, overlapHold)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			changed := g.c.Watch()
			if g.mayGoBack() {
				cancel()
			}
			if wait(limit, changed) != nil {
				return
			}
		}
	}()
	return limit, func() { cancel(); <-done }
}

// unsettled has nodes wait until nothing on them needs the old keys, and returns those
// where something still may.
func (g *roll) unsettled(ctx context.Context, at cluster.Version, nodes []cluster.NodeID, clients bool) (left []cluster.NodeID) {
	end, _ := ctx.Deadline()
	req := rpc.SSHSettleRequest{Version: at, Clients: clients, WaitMS: time.Until(end).Milliseconds()}
	slots := make(chan struct{}, settlesAtOnce)
	var mu sync.Mutex
	var all task.Fanout
	for _, id := range nodes {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			reply, err := g.c.SSHSettle(ctx, id, req)
			if err == nil && reply.Settled {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			left = append(left, id)
		})
	}
	all.Wait()
	return left
}

// wait waits for a channel; its error is the reason why ctx ended first.
func wait[T any](ctx context.Context, came <-chan T) error {
	select {
	case <-came:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
