package jobs

import (
	"context"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
)

// warnOfHoldings reports the join tokens and the users of the remote API that the given command ends, or
// subjects to an expiry. The findings are committed together with the command.
func warnOfHoldings(r *engine.Run, command func() (kind string, body any)) {
	before := r.State()
	kind, body := command()
	changesPeople := kind == state.KindAdmin || kind == state.KindAdmins
	if !changesPeople || len(before.RAPI.Users)+len(before.JoinTokens) == 0 {
		return
	}

	after := r.SimulateCommand(kind, body)
	reportEach(r, ops.DescribeEnded(before, state.FindEndedHoldings(before, after), r.Now()))
	for _, a := range after.Admins {
		if was := before.Admin(a.Name); !a.Until.IsZero() && (was == nil || !was.Until.Equal(a.Until)) {
			reportEach(r, ops.DescribeExpiring(after.FindHoldings([]string{a.Name}), a.Until, r.Now()))
		}
	}
}

// endHoldings ends the holdings that the job's command has left, and names the join tokens and users
// whose author is not known. next is the state with the command applied.
//
// Holdings are left only by a removal that was committed below state.LevelHoldings, which the job resumes
// or repeats.
func endHoldings(ctx context.Context, r *engine.Run, next *state.State) {
	left := next.FindHoldings(listEndedPeople(r, next))
	if len(left.People) == 0 {
		return
	}

	reportEach(r, ops.DescribeEnded(next, left, r.Now()))
	reportEach(r, ops.DescribeUnattributed(next, left, r.Now()))
	if r.DryRun {
		return
	}

	// Remove the users first, so that they cannot make further tokens.
	for _, u := range left.Users {
		commitEnd(ctx, r, left.People, state.KindRAPIUser, state.RAPIUserChange{Name: u.Name})
	}
	for _, t := range r.State().FindHoldings(left.People).Tokens {
		commitEnd(ctx, r, left.People, state.KindJoinTokenRevoke, state.JoinTokenRevoke{ID: t.ID})
	}
}

// listEndedPeople returns the people whose access the job ends, or has ended in an earlier run. After a
// change of master the state before the job is unknown, and only a plain removal can be recognized.
func listEndedPeople(r *engine.Run, next *state.State) []string {
	request := opcode.ParseRequest(r.Body())
	switch {
	case request.IsAboutPerson() && request.Remove:
		return []string{request.Name}
	case r.Began != nil:
		return state.ListEndedPeople(r.Began, next)
	}
	return nil
}

// commitEnd commits a command that ends a holding of the given people. A failure makes the job
// incomplete.
func commitEnd[C state.RAPIUserChange | state.JoinTokenRevoke](ctx context.Context, r *engine.Run, people []string, kind string, body C) {
	_, err := r.Change(ctx, kind, body)
	if err == nil || cluster.CodeOf(err) == cluster.CodeNotFound {
		return
	}
	r.Report(finding.Finding{
		Code:   "credential-kept",
		People: people,
		Text:   "a join token or an API user could not be ended: " + err.Error(),
		Remedies: []finding.Remedy{
			finding.RunInCluster("gnt-node tokens list").WithCondition("to see what is left"),
			finding.RunInCluster("gnt-cluster rapi-user list").WithCondition("to see what is left"),
		},
	})
}

func reportEach(r *engine.Run, list finding.List) {
	for _, f := range list {
		r.Report(f)
	}
}
