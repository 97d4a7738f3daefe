package jobs

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/engine"
	"rolekey/rpc"
)

// Timing of the overlap during which both the old and the new SSH keys are accepted. The overlap lets a
// login succeed even if it started with an old key.
//
// The master first waits until the ssh processes on the candidates have connected, if they may have
// read their configuration before the new key was added. It then waits until every login in progress on
// any node has succeeded or failed.
//
// The overlap lasts at least overlapFloor, because nodes cannot detect every such login. It lasts at
// most overlapHold, even if a node cannot check its logins. Meanwhile, the map is resent every
// overlapPause to nodes that have not acknowledged it. A demoted node's key is removed immediately,
// without an overlap.
const (
	overlapFloor = 300 * time.Millisecond
	overlapHold  = 5 * time.Second
	overlapPause = 500 * time.Millisecond
)

// holdOldKeys waits until the old keys can be removed or the renewal is canceled.
func (g *SSHRotation) holdOldKeys(ctx context.Context, propagation engine.Propagation) (err error) {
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
		if propagation.Done == propagation.All {
			floor, stop := context.WithTimeout(limit, overlapFloor)
			clients = g.awaitLogins(limit, at, clients, true)
			if len(clients) == 0 {
				<-floor.Done()
			}
			stop()

			if len(clients) == 0 && limit.Err() == nil {
				servers = g.awaitLogins(limit, at, servers, false)
			}
			if len(clients)+len(servers) == 0 {
				return nil
			}
		}

		if task.Pause(limit, overlapPause, nil) != nil {
			// This returns nil if overlapHold has expired or the renewal was canceled, since neither
			// ends ctx.
			return context.Cause(ctx)
		}

		if propagation.Done == propagation.All {
			continue
		}
		if propagation, err = g.Master.Republish(limit); err != nil && limit.Err() == nil {
			return err
		}
	}
}

// limitHold returns a context that ends after overlapHold, or when the renewal is canceled. A goroutine
// watches for the cancellation. The returned function stops that goroutine and waits for it to exit.
func (g *SSHRotation) limitHold(ctx context.Context) (limit context.Context, stop func()) {
	limit, cancel := slack.WithTimeout(ctx, overlapHold)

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

// awaitLogins asks the nodes to wait for the SSH logins in progress that may need the old keys. It
// returns the nodes that did not confirm the end of that wait. If clients is true, the nodes check
// their outgoing ssh processes. Otherwise they check their incoming logins.
func (g *SSHRotation) awaitLogins(ctx context.Context, at cluster.Version, nodes []cluster.NodeID, clients bool) (left []cluster.NodeID) {
	end, _ := ctx.Deadline()
	req := rpc.SSHSettleRequest{Version: at, Clients: clients, WaitMS: time.Until(end).Milliseconds()}
	answers := task.Collect(nodes, engine.MaxParallelCalls, func(id cluster.NodeID) (rpc.SSHSettleReply, error) { return g.Master.AwaitSSHLogins(ctx, id, req) })
	for _, a := range answers {
		if a.Err != nil || !a.Value.Settled {
			left = append(left, a.Item)
		}
	}
	return left
}
