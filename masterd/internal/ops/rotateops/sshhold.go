package rotateops

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/internal/engine"
	"rolekey/rpc"
)

// A login that began with the old key must not fail because only the new key is left. So
// both keys are accepted until no such login is under way. First, no candidate may have
// an ssh process left that could have read its configuration before the new key was in
// it, and has not connected yet. Then, every login that was under way on any node must
// be decided.
//
// Both keys are accepted for at least OverlapFloor, because a node does not see
// everything, and for at most OverlapHold, also when a node cannot tell. Meanwhile the
// map is delivered again, every OverlapPause, to nodes that have not confirmed it. The
// key of a lost role is removed at once.
const (
	OverlapFloor = 300 * time.Millisecond
	OverlapHold  = 5 * time.Second
	OverlapPause = 500 * time.Millisecond
)

// holdOldKeys waits until the old keys can be removed or the renewal is canceled.
func (g *SSHRotation) holdOldKeys(ctx context.Context, spread engine.Spread) (err error) {
	limit, stop := g.limitHold(ctx)
	defer stop()

	s := g.State()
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
			floor, stop := context.WithTimeout(limit, OverlapFloor)
			clients = g.listUnsettled(limit, at, clients, true)
			if len(clients) == 0 {
				<-floor.Done()
			}
			stop()

			if len(clients) == 0 && limit.Err() == nil {
				servers = g.listUnsettled(limit, at, servers, false)
			}
			if len(clients)+len(servers) == 0 {
				return nil
			}
		}

		if task.Pause(limit, OverlapPause) != nil {
			return context.Cause(ctx) // nil: the time is over
		}

		if spread.Done == spread.All {
			continue
		}
		if spread, err = g.Master.Republish(limit); err != nil && limit.Err() == nil {
			return err
		}
	}
}

// limitHold returns a context that ends after OverlapHold, or when the renewal is
// canceled. stop ends the goroutine behind it and waits for it.
func (g *SSHRotation) limitHold(ctx context.Context) (limit context.Context, stop func()) {
	limit, cancel := slack.WithTimeout(ctx, OverlapHold)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			changed := g.Master.Watch()
			if g.mayRollBack() {
				cancel()
			}
			if engine.AwaitChannel(limit, changed) != nil {
				return
			}
		}
	}()
	return limit, func() { cancel(); <-done }
}

// listUnsettled has nodes wait until nothing on them needs the old keys, and returns those
// where something still may.
func (g *SSHRotation) listUnsettled(ctx context.Context, at cluster.Version, nodes []cluster.NodeID, clients bool) (left []cluster.NodeID) {
	end, _ := ctx.Deadline()
	req := rpc.SSHSettleRequest{Version: at, Clients: clients, WaitMS: time.Until(end).Milliseconds()}
	answers := task.Collect(nodes, engine.MaxParallelCalls, func(id cluster.NodeID) (rpc.SSHSettleReply, error) { return g.Master.SSHSettle(ctx, id, req) })
	for _, a := range answers {
		if a.Err != nil || !a.Value.Settled {
			left = append(left, a.Item)
		}
	}
	return left
}
