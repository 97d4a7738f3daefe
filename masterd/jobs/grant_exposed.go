package jobs

import (
	"context"
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/slack"
	"rolekey/masterd/access"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// A master candidate knows the private keys of the service CAs. So those keys must be rotated when a
// candidate loses its role. The job that revokes the role reports what the rotation is waiting for, but
// does not wait for the rotation to finish.

// rotationQueryTimeout is the timeout for asking the nodes about the progress of CA rotations. It is short
// because the answers only add detail to the job's messages.
const rotationQueryTimeout = 100 * time.Millisecond

// reportExposed warns about the service CA keys and secrets that are known to a candidate whose role
// the job has revoked. It returns the entries of remaining access for those CA keys.
func reportExposed(ctx context.Context, r *engine.Run) remaining.List {
	s := r.State()
	if r.DryRun || s.Grants == nil || !exposesRoots(r, s) {
		return nil
	}
	defer warnOfKnownSecrets(r, s)
	ctx, cancel := slack.WithTimeout(ctx, rotationQueryTimeout)
	defer cancel()
	return warnOfKnownRoots(r, s, r.Master.RefreshRotations(ctx), "")
}

// dryRunExposed is the counterpart of reportExposed for a dry run. It simulates the command that would
// revoke a candidate's role, and adds the resulting remaining access to r.Preview.
func dryRunExposed(ctx context.Context, r *engine.Run, kind string, body any) {
	if r.State().Grants == nil {
		return
	}
	next := r.SimulateCommand(kind, body)
	defer warnOfKnownSecrets(r, next)
	ctx, cancel := slack.WithTimeout(ctx, rotationQueryTimeout)
	defer cancel()
	r.Preview = append(r.Preview, warnOfKnownRoots(r, next, r.Master.PreviewRotations(ctx, next), "after this change, ")...)
}

// exposesRoots reports whether the job leaves service CA keys known to a former candidate. This is the
// case if it has revoked a candidate's role, or repeats a demotion whose CA rotation has not finished.
func exposesRoots(r *engine.Run, s *state.State) bool {
	return r.Job.HasOp(func(op opcode.Request) bool {
		switch {
		case !op.TakesRole() || op.DryRun:
			return false
		case r.Began == nil: // an earlier master made the change, so assume that the node was a candidate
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

// warnOfKnownSecrets warns about the secrets that a former candidate knows.
func warnOfKnownSecrets(r *engine.Run, s *state.State) {
	var names []string
	for _, v := range s.Grants.Values {
		if v.Kind == state.ValueSecret && !v.Exposed.IsZero() {
			names = append(names, v.Name)
		}
	}
	if len(names) > 0 {
		r.ReportWarning("secrets-known", finding.About(finding.Kind(remaining.Secret), names...),
			"a former master candidate knows the value, and Rolekey replaces no secret",
			finding.RunInCluster("gnt-cluster secret set NAME <FILE").WithCondition("unless you trust that machine"))
	}
}

// adviseManual reports the service CAs whose rotation proceeds automatically, without waiting for
// clients outside the cluster. If the administrator has explicitly chosen automatic rotation for all
// these CAs, the finding is only informational. Otherwise it is a warning, so that scripts see it too.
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
