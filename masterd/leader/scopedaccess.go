package leader

import (
	"cmp"
	"context"
	"errors"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/access"
	"rolekey/masterd/state"
)

var _ access.ScopeChecker = worker{}

// RefreshScopedAccess implements access.ScopeChecker.
func (w worker) RefreshScopedAccess(ctx context.Context, n *state.Node) (remaining.List, error) {
	l := w.l
	if !access.HasLeftScope(w.State(), n) {
		return nil, nil
	}
	last := l.access.getAnswers(n).number
	l.askNodes(ctx, l.cfg.Raft.State(), map[cluster.NodeID]access.Questions{n.UUID: {Report: true, Search: true}})
	a, list := l.access.getAnswers(n), access.ListScopedAccess(l.observeAccess(), n)
	if a.stored <= last {
		return list, errors.New(cmp.Or(a.reportError, "it does not answer"))
	}
	return list, nil
}

// hasScopedAccess reports whether the last reports show that a scoped person may be root on a node.
func (l *Leader) hasScopedAccess(st *state.State, n *state.Node) bool {
	return access.HasLeftScope(st, n) && len(access.ListScopedAccess(l.observeAccess(), n)) > 0
}
