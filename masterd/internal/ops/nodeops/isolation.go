package nodeops

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops/nodekeys"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

var errAway = errors.New("it does not answer, or is offline")

// runIsolationStep completes or ends the isolation of a node. If the node does not answer, the
// leader does that later.
func runIsolationStep(ctx context.Context, r *engine.Run, left *engine.Checkpoint) error {
	switch n := r.State().Node(left.Node.UUID); {
	case n == nil:
	case n.Flags.MasterCapable:
		endIsolation(ctx, r, n)
	default:
		completeIsolation(ctx, r, n)
	}
	return nil
}

// completeIsolation has a node destroy any candidate's state, and logs who is root there then.
func completeIsolation(ctx context.Context, r *engine.Run, n *state.Node) {
	var err error
	if n.Isolation == state.IsolationConfirmed || n.Isolation == state.IsolationComplete {
		err = settleIsolation(ctx, r, n, destroyState)
	}
	n = r.State().Node(n.UUID)
	if n == nil || ctx.Err() != nil {
		return
	}
	if n.Isolation == state.IsolationConfirmed {
		r.Report(finding.Finding{
			Code:     "isolation-pending",
			Subjects: finding.AboutNode(n.Name, fmt.Sprint(err)),
			Text:     "cannot be in a scope yet, and the master tries again",
			Advisory: len(r.State().ListScopedAccess(n)) == 0,
		})
	}
	logScopedAccess(r, n, r.State().ListScopedAccess(n))
}

// endIsolation promotes a node that has lost its mark if the pool has room, once scoped people have
// no access there.
func endIsolation(ctx context.Context, r *engine.Run, n *state.Node) {
	err := settleIsolation(ctx, r, n, confirmMap)
	n = r.State().Node(n.UUID)
	if n == nil || ctx.Err() != nil {
		return
	}
	if n.Isolation == state.IsolationEnding {
		warnOfEnding(r, n, err)
	} else if p, err := roles.PlanJoin(r.State(), n.UUID); err == nil && p.Promotes() {
		promoteUnmarked(ctx, r, n)
	}
}

func promoteUnmarked(ctx context.Context, r *engine.Run, n *state.Node) {
	if refused := checkScopedAccess(ctx, r, n.UUID); refused != nil {
		r.Report(describeNotPromoted(n.Name, refused))
		return
	}
	r.Log(" - INFO: Auto-promoting node to master candidate")
	r.ReportError(ctx, codeNotPromoted, promoteNode(ctx, r, n.UUID))
}

func warnOfEnding(r *engine.Run, n *state.Node, why error) {
	r.Report(finding.Finding{
		Code:     "scoped-sessions",
		Subjects: finding.AboutNode(n.Name, fmt.Sprint(why)),
		Text:     "cannot be a master candidate until it confirms that the sessions of scoped people have ended",
	})
}

// reportIsolation ends a request about master_capable that has no step of isolation, because it is
// repeated or came over the remote API.
func reportIsolation(r *engine.Run, p roles.Plan) {
	switch n := r.State().Node(p.Node); {
	case n == nil || n.Flags.MasterCapable != p.NewFlags.MasterCapable: // a dry run
	case !n.Flags.MasterCapable:
		logScopedAccess(r, n, r.State().ListScopedAccess(n))
	case n.Isolation == state.IsolationEnding:
		warnOfEnding(r, n, errAway)
	}
}

// settleIsolation asks a node whose isolation waits for an answer, and records that.
func settleIsolation(ctx context.Context, r *engine.Run, n *state.Node, ask func(context.Context, *engine.Run, *state.Node) error) error {
	if !n.Isolation.IsPending() {
		return r.ConfirmMap(ctx) // the leader has recorded the answer
	}
	if n.Flags.Offline || r.IsAway(n) {
		return errAway
	}
	if err := ask(ctx, r, n); err != nil {
		return err
	}
	_, err := r.CommitPhase(ctx, state.KindNodeIsolation, func(u *state.JobUpdate) any {
		return state.NodeIsolation{Node: n.UUID, Serial: n.Serial, Job: u}
	})
	if cluster.CodeOf(err) == cluster.CodeConflict { // the leader may have been first
		return errors.Join(err, r.ConfirmMap(ctx))
	}
	return err
}

func destroyState(ctx context.Context, r *engine.Run, n *state.Node) error {
	return nodekeys.RetryWhileBehind(ctx, func() error {
		reply, err := r.Master.KeyDestroy(ctx, n.UUID)
		return nodekeys.Remains(n.Name, reply, err)
	})
}

// confirmMap returns nil if a node enforces the newest map.
func confirmMap(ctx context.Context, r *engine.Run, n *state.Node) error {
	if err := r.ConfirmMap(ctx); err != nil {
		return err
	}
	if slices.ContainsFunc(r.ListUnreachable(), func(u state.Unreachable) bool { return u.Node == string(n.Name) }) {
		return errors.New("it does not follow the newest map")
	}
	return nil
}

// dryRunIsolation says what the step would do, and who would be root on the node.
func dryRunIsolation(r *engine.Run, p roles.Plan) {
	if p.Unmark {
		r.LogDryRun(fmt.Sprintf("end the sessions of scoped people on node %s, "+
			"and then promote it if the candidate pool has room and none of them has access left there", p.Name))
		return
	}
	r.LogDryRun(fmt.Sprintf("have node %s confirm that it has no candidate's state", p.Name))
	n := *r.State().Node(p.Node)
	n.Flags, n.Isolation = p.NewFlags, state.IsolationComplete
	logScopedAccess(r, &n, r.State().ListScopedAccess(&n))
}

// logTaggedAccess logs what new tags mean for scoped people. s is the state with these tags.
func logTaggedAccess(r *engine.Run, s *state.State, id cluster.NodeID, tags []string) {
	n := s.Node(id)
	if n == nil {
		return
	}
	isNew := func(tag string) bool { return slices.Contains(tags, tag) }
	logScopedAccess(r, n, slices.DeleteFunc(s.ListScopedAccess(n), func(a state.ScopedAccess) bool {
		return !slices.ContainsFunc(a.Admin.Scope.Tags, isNew)
	}))
}

// logScopedAccess names the people who are root on a node, and those who are not although their
// scope selects it.
func logScopedAccess(r *engine.Run, n *state.Node, list []state.ScopedAccess) {
	verb := "gives"
	if r.DryRun {
		verb = "would give"
	}
	for _, a := range list {
		if a.Admin.Expired(r.Now()) {
			continue
		}
		if a.Excluded == "" {
			r.Log(fmt.Sprintf(" - INFO: %s %s administrator '%s' root on node %s", a.Selector, verb, a.Admin.Name, n.Name))
		} else {
			r.ReportWarning("scope-excludes-node", []finding.Subject{{Kind: finding.KindPerson, Name: a.Admin.Name, Detail: a.Excluded.Describe()}},
				fmt.Sprintf("%s %s no access to node %s", a.Selector, verb, n.Name),
				finding.RunOnNode(r.NameNode(r.State().Master), a.Excluded.FormatRemedy(n.Name)).WithCondition("to change that"))
		}
	}
}
