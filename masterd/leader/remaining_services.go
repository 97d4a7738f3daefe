package leader

import (
	"context"
	"errors"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/access"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// The list of remaining access names the services that still use a known secret or an old certificate
// revocation list. This file keeps the nodes' reports on their services for that list.

// askServices asks n which revocation lists and secrets its services have loaded, and records the
// answer or its absence. The node is given one second to fetch the newest files.
func (l *Leader) askServices(ctx context.Context, st *state.State, n *state.Node) {
	want := rpc.GrantsSettleRequest{
		Trust:  st.Roster().Settings().Grants,
		List:   st.Roster().Node(n.UUID).Grants,
		WaitMS: time.Second.Milliseconds(),
		Check:  st.GrantsOf(n.UUID).HasCheck(),
	}

	report, err := l.cfg.Nodes.AwaitGrants(ctx, n.UUID, want)
	switch {
	case err == nil:
		l.rotator.NoteServices(n.UUID, &report)
		l.storeServices(st, n, &report)
	case !errors.Is(ctx.Err(), context.Canceled): // a caller that has left is no fault of the node
		l.access.updateAnswers(n, func(a *accessAnswers) { a.missedServices = true })
	}
}

// followServices records a report that was fetched for the status or for a command, so that the list
// of remaining access agrees with them. Such a request does not wait for a delivery in progress, so a
// report about earlier files is ignored.
func (l *Leader) followServices(id cluster.NodeID, r *rpc.GrantsReport) {
	st := l.cfg.Raft.State()
	roster := st.Roster()
	n := st.Node(id)
	if n == nil || roster.Node(id) == nil || roster.Settings() == nil {
		return
	}

	if r.List == roster.Node(id).Grants && r.Trust == roster.Settings().Grants {
		l.storeServices(st, n, r)
	}
}

// storeServices judges node n's report r against the state st, and stores the result.
func (l *Leader) storeServices(st *state.State, n *state.Node, r *rpc.GrantsReport) {
	services := access.NewServices(st, n.UUID, r, l.rotator.ListRefutedOn(n.UUID), l.now())
	l.access.updateAnswers(n, func(a *accessAnswers) {
		a.services = services
		a.missedServices = false
	})
}
