package grantops

import (
	"context"
	"slices"
	"time"

	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/internal/remaining"
	"rolekey/internal/slack"
	"rolekey/masterd/internal/access"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// A candidate knows the keys of the authorities for services. A job that takes the role away says
// what their rotation waits for, and does not wait itself.

// exposedLimit is how long such a job asks the nodes. Their answers only refine its text.
const exposedLimit = 100 * time.Millisecond

// ReportExposed reports and returns the remaining access by roots that the job's former candidate knows.
func ReportExposed(ctx context.Context, r *engine.Run) remaining.List {
	s := r.State()
	if r.DryRun || s.Grants == nil || !exposesRoots(r, s) {
		return nil
	}
	defer warnOfKnownSecrets(r, s)
	ctx, cancel := slack.WithTimeout(ctx, exposedLimit)
	defer cancel()
	return warnOfKnownRoots(r, s, r.Master.RefreshRotations(ctx), "")
}

// DryRunExposed does the same for the command of a dry run that takes the role away.
func DryRunExposed(ctx context.Context, r *engine.Run, kind string, body any) {
	if r.State().Grants == nil {
		return
	}
	next := r.SimulateCommand(kind, body)
	defer warnOfKnownSecrets(r, next)
	ctx, cancel := slack.WithTimeout(ctx, exposedLimit)
	defer cancel()
	r.Preview = append(r.Preview, warnOfKnownRoots(r, next, r.Master.PreviewRotations(ctx, next), "after this change, ")...)
}

// exposesRoots reports whether the job has taken the role from a candidate, or repeats a demotion
// whose rotation is not finished.
func exposesRoots(r *engine.Run, s *state.State) bool {
	return r.Job.HasOp(func(op opcode.Request) bool {
		switch {
		case !op.TakesRole() || op.DryRun:
			return false
		case r.Began == nil: // an earlier master has made the change
			return true
		}
		was := r.Began.Find(op.Node)
		if was == nil {
			return false
		}
		n := s.Node(was.UUID)
		return (n == nil || !n.Flags.MasterCandidate) && (was.Flags.MasterCandidate || causesRotation(s, was))
	})
}

func causesRotation(s *state.State, n *state.Node) bool {
	return slices.ContainsFunc(s.Grants.Authorities, func(a state.GrantAuthority) bool {
		return a.Rotation != nil && slices.ContainsFunc(a.Rotation.Lost, func(l state.LostRole) bool { return l.Node == n.UUID })
	})
}

func warnOfKnownRoots(r *engine.Run, s *state.State, rotations []grants.Rotation, opening string) remaining.List {
	var names []string
	for _, w := range rotations {
		names = append(names, w.Authority)
	}
	defer WarnOfUnconfirmed(r, s, names)

	list := access.ListKnownRoots(access.Input{State: s, Revocations: s.ListRevocations(), Rotations: rotations})
	if len(list) == 0 {
		return nil
	}

	var automatic []string
	for _, e := range list {
		switch w := rotations[slices.Index(names, e.Holder.Name)]; {
		case w.NeedsStep:
			f := e.AsFinding()
			f.Code = "root-needs-step"
			f.Text = opening + f.Text
			r.Report(f)
		case w.IsStuck():
			r.ReportWarning("roots-rotating", []finding.Subject{{Kind: finding.KindAuthority, Name: w.Authority, Detail: w.SummarizeWait()}},
				opening+"an old root key may still work, and its rotation cannot continue by itself", w.Repairs...)
		default:
			automatic = append(automatic, w.Authority)
		}
	}

	if len(automatic) > 0 {
		r.ReportWarning("roots-rotating", finding.About(finding.KindAuthority, automatic...),
			opening+"an old root key may still work until its rotation ends, which continues automatically",
			finding.RunInCluster("gnt-cluster grants status").WithCondition("to see what it waits for"))
	}

	adviseManual(r, &s.Grants.Config, rotations)
	return list
}

// warnOfKnownSecrets names the secrets that a former candidate knows. Only from state.LevelEvidence on
// does the state remember them.
func warnOfKnownSecrets(r *engine.Run, s *state.State) {
	var names []string
	for _, v := range s.Grants.Values {
		if v.Kind == state.ValueSecret && (!v.Exposed.IsZero() || s.FeatureLevel < state.LevelEvidence) {
			names = append(names, v.Name)
		}
	}
	if len(names) > 0 {
		r.ReportWarning("secrets-known", finding.About(finding.Kind(remaining.Secret), names...),
			"a former master candidate knows the value, and Rolekey replaces no secret",
			finding.RunInCluster("gnt-cluster secret set NAME <FILE").WithCondition("unless you trust that machine"))
	}
}

// adviseManual names the authorities that wait for no client outside the cluster. It is a warning,
// which scripts get too, unless root has chosen that for each of them.
func adviseManual(r *engine.Run, config *grants.Config, rotations []grants.Rotation) {
	var names []string
	severity := finding.OK
	for _, w := range rotations {
		if config.ResolveRenewMode(w.Authority) == grants.RenewManual {
			continue
		}
		names = append(names, w.Authority)
		if config.Renew[w.Authority] == "" {
			severity = finding.Warning
		}
	}
	if len(names) > 0 {
		r.Report(finding.Finding{
			Code:     "outside-clients",
			Severity: severity,
			Subjects: finding.About(finding.KindAuthority, names...),
			Advisory: true,
			Text:     "the rotation waits for no client outside the cluster",
			Remedies: []finding.Remedy{finding.RunInCluster("gnt-cluster grants edit").WithCondition(`an authority with such clients needs renew = "manual"`)},
		})
	}
}
