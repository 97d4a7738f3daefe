package rapi

import (
	"context"
	"net/http"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/access"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// serveSessions returns the current SSH connections to the root account on all nodes.
func (a *api) serveSessions(r *http.Request) (any, error) { return a.collectSessions(r.Context()) }

// collectSessions asks all nodes for root's SSH connections. That includes nodes that are set offline,
// since their sshd may still be running. It fails unless this node is the master.
func (a *api) collectSessions(ctx context.Context) (wire.Sessions, error) {
	if err := a.b.Ready(); err != nil {
		return wire.Sessions{}, err
	}

	s, err := a.b.State()
	if err != nil {
		return wire.Sessions{}, err
	}

	answers := map[cluster.NodeID]access.ConnectionsAnswer{}
	ask := func(n *state.Node) (rpc.LoginsReport, error) { return a.b.FetchLogins(ctx, n.UUID) }
	for _, got := range task.Collect(s.SortedNodes(), task.Unlimited, ask) {
		answers[got.Item.UUID] = access.ConnectionsAnswer{Logins: got.Value, Err: got.Err}
	}
	return access.ListConnections(s, answers), nil
}
