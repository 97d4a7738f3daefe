package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/engine"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

var errAway = errors.New("it does not answer, or is offline")

// runIsolationStep completes or ends a node's isolation after its master_capable flag has changed. An
// isolated node cannot become a candidate and holds none of a candidate's keys or data. If the node
// does not answer, the leader finishes this step later in the background.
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

// completeIsolation asks node n to destroy any keys and data that it has left from being a master
// candidate. It then logs which people have root access to n through their scopes.
func completeIsolation(ctx context.Context, r *engine.Run, n *state.Node) {
	var err error
	if n.Isolation == state.IsolationConfirmed || n.Isolation == state.IsolationComplete {
		err = confirmIsolation(ctx, r, n, destroyState)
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

// endIsolation runs when a node is made master capable after having been in a scope. A scope limits a
// person's access to certain nodes, and those nodes are barred from becoming candidates. Once such
// people have lost all access to the node, endIsolation promotes it if the candidate pool has room.
func endIsolation(ctx context.Context, r *engine.Run, n *state.Node) {
	err := confirmIsolation(ctx, r, n, confirmMap)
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

// reportIsolation reports who has access to a node through a scope, which limits a person to certain
// nodes. It is for requests that set master_capable without running runIsolationStep, such as a
// repeated request or a request over the remote API.
func reportIsolation(r *engine.Run, p roles.Plan) {
	switch n := r.State().Node(p.Node); {
	case n == nil || n.Flags.MasterCapable != p.NewFlags.MasterCapable:
		// The node is gone, or the flag was not changed because this is a dry run.
	case !n.Flags.MasterCapable:
		logScopedAccess(r, n, r.State().ListScopedAccess(n))
	case n.Isolation == state.IsolationEnding:
		warnOfEnding(r, n, errAway)
	}
}

// confirmIsolation gets the confirmation that node n must give before its isolation (see
// state.Isolation) can advance. It calls ask to contact the node, and commits the confirmation if ask
// succeeds.
func confirmIsolation(ctx context.Context, r *engine.Run, n *state.Node, ask func(context.Context, *engine.Run, *state.Node) error) error {
	if !n.Isolation.IsPending() {
		// The leader has already recorded the node's confirmation in the background.
		return r.ConfirmMap(ctx)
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
	if cluster.CodeOf(err) == cluster.CodeConflict {
		// The leader's background check may have committed the same confirmation first.
		return errors.Join(err, r.ConfirmMap(ctx))
	}
	return err
}

func destroyState(ctx context.Context, r *engine.Run, n *state.Node) error {
	return retryWhileBehind(ctx, func() error {
		reply, err := r.Master.KeyDestroy(ctx, n.UUID)
		return KeyRemains(n.Name, reply, err)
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

// dryRunIsolation logs what runIsolationStep would do, and which people would have root access to the
// node through their scopes.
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

// logTaggedAccess logs how adding tags to node id affects the access of people whose scope selects
// nodes by one of these tags. s must already include the new tags.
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

// logScopedAccess logs which of the given people have root access to node n. Each of them has a scope
// that selects n by name or tag. If n is nevertheless excluded from a person's access, logScopedAccess
// reports a warning instead.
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
				finding.RunOnNode(r.NameNode(r.State().Master), a.Excluded.FormatRemedy(n.Name)).WithCondition("if the access is intended"))
		}
	}
}
