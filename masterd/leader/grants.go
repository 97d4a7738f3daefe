package leader

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/jobs"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

const (
	formerRound = time.Minute      // between two looks whether services still need former authorities
	formerGrace = 10 * time.Minute // during which a node that does not answer may need them
	formerLimit = 5 * time.Second  // for the answers
	returnGrace = time.Minute      // that a new master gives to silent nodes before it renews authorities
)

// grantWatch is what the leader remembers of its work on the authorities for services.
type grantWatch struct {
	since  time.Time     // when this master first looked after them
	looked time.Time     // when the nodes were last asked
	asked  time.Time     // when a job was last queued
	wait   time.Duration // how long the next one waits
}

// ensureAuthorities queues the job that renews the authorities for services when they are due.
// When no service needs the former ones any more, it ends the trust in them.
func (l *Leader) ensureAuthorities(ctx context.Context) {
	st, now, w := l.cfg.Raft.State(), l.now(), &l.grants
	if w.since.IsZero() {
		w.since = now
	}
	if st.Grants == nil || len(slices.Collect(st.ActiveJobs())) > 0 {
		return
	}
	if jobs.AuthoritiesDue(st, now) {
		if !st.Grants.Held.IsZero() || now.Sub(w.since) >= returnGrace || l.allAnswer(st) {
			l.renewAuthorities(ctx, now)
		}
		return
	}
	w.wait = 0
	if !jobs.HasFormerRoots(st) || now.Sub(w.looked).Abs() < formerRound {
		return
	}
	w.looked = now
	if l.needsFormerRoots(ctx, st) || ctx.Err() != nil || trustOf(l.cfg.Raft.State()) != trustOf(st) {
		return // if the trust has changed meanwhile, the answers were about others
	}
	_, _, err := l.Change(ctx, state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesRetire}, state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	if err == nil {
		l.cfg.Log.Info("no service needs the former authorities any more: they have left ca.pem")
	} else if ctx.Err() == nil {
		l.cfg.Log.Warn("services still trust former authorities that nobody needs", zap.Error(err))
	}
}

// trustOf identifies what the nodes trust.
func trustOf(st *state.State) cluster.Digest { return st.Roster().Settings().Grants }

// allAnswer reports whether all nodes have answered this master. A node that is away does not
// learn of the next authorities, so its services refuse new certificates when it returns.
func (l *Leader) allAnswer(st *state.State) bool {
	return !slices.ContainsFunc(st.SortedNodes(), func(n *state.Node) bool {
		c := l.push.reach.of(n.UUID)
		return !n.Flags.Offline && (c.At.IsZero() || c.Failures > 0)
	})
}

func (l *Leader) renewAuthorities(ctx context.Context, now time.Time) {
	w := &l.grants
	if now.Sub(w.asked).Abs() < w.wait {
		return
	}
	w.asked, w.wait = now, min(max(2*w.wait, rollPause), rollPauseMax)
	op, err := jobs.RenewAuthorities()
	if err == nil {
		_, _, err = l.Change(ctx, state.KindJobSubmit, state.SubmitOp(op), state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	}
	if err != nil && ctx.Err() == nil {
		l.cfg.Log.Warn("the job that renews the authorities for services is not queued yet", zap.Error(err))
	}
}

// needsFormerRoots reports whether services of any node may use certificates of a former
// authority.
func (l *Leader) needsFormerRoots(ctx context.Context, st *state.State) bool {
	if !jobs.FormerRootsEnd(st).After(l.now()) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, formerLimit)
	defer cancel()
	needs := make([]bool, len(st.Nodes))
	var all task.Fanout
	for i, n := range st.SortedNodes() {
		if !n.Flags.Offline {
			all.Go(func() { needs[i] = l.nodeNeedsFormerRoots(ctx, st, n.UUID) })
		}
	}
	all.Wait()
	return slices.Contains(needs, true)
}

// nodeNeedsFormerRoots asks one node. A node that has been silent for long delays nothing.
func (l *Leader) nodeNeedsFormerRoots(ctx context.Context, st *state.State, node cluster.NodeID) bool {
	c := l.push.reach.of(node)
	if c.Failures == 0 {
		if report, err := l.cfg.Nodes.GrantsSettle(ctx, node, rpc.GrantsSettleRequest{}); err == nil {
			return jobs.NeedsFormerRoots(st, node, &report)
		}
	}
	heard := later(c.At, l.grants.since)
	return l.now().Sub(heard) < formerGrace && jobs.NeedsFormerRoots(st, node, nil)
}
