package accessops

import (
	"context"
	"slices"

	"rolekey/internal/remaining"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops/grantops"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// RecordRemaining adds to the job's last update what remains of the access that its operations
// took away, and where they are incomplete. A job that failed may have changed something, too.
func RecordRemaining(ctx context.Context, r *engine.Run) error {
	list := slices.Concat(r.Preview, grantops.ReportExposed(ctx, r))
	r.RecordAccess(r.Index, r.Preview.OmitReason(remaining.KnownRoot), nil) // package grantops has reported those
	for i, raw := range r.Job.Ops {
		if r.Update.OpStatus[i] == state.JobSuccess && opcode.ChangesPeople(opcode.ID(raw)) {
			r.AppendResults(i, opcode.ResultJobCanceled, r.ListCanceled())
		}
		if !isInEffect(r, i) {
			continue
		}
		entries := recordSelection(ctx, r, i)
		if opcode.ParseRequest(raw).TakesRole() {
			entries = mergeEntries(recordProof(r, i), entries)
		}
		list = append(list, entries...)
		if len(opcode.ParseRequest(raw).ListRemovedPeople()) > 0 {
			warnOfKeySources(r)
		}
		reportReceipt(r, listRevokedPeople(r, opcode.ParseRequest(raw)))
	}
	r.ClearConfirmed(func(n *state.Node) bool { return isProvedOn(r, n, list) })
	return r.Update.SetRemaining(list, r.State().FeatureLevel)
}

// NeedsOnlyMap reports whether all that the job has left to do on a node follows from the map.
func NeedsOnlyMap(r *engine.Run, n *state.Node) bool {
	for _, raw := range r.Job.Ops {
		if request := opcode.ParseRequest(raw); request.TakesRole() || opcode.ID(raw) == opcode.NodeSetParams {
			if id, _ := resolveNode(r.State(), request.Node); id == n.UUID && !isRoleChangeDone(r, request) {
				return false
			}
		} else if !opcode.ChangesPeople(opcode.ID(raw)) {
			return false
		}
	}
	return true
}

// isRoleChangeDone reports whether a request only promotes or demotes a node, and the node has installed or
// destroyed its keys. Other changes of a node have steps that skip it while it lacks the map.
func isRoleChangeDone(r *engine.Run, request opcode.Request) bool {
	changesMore := request.Capable != nil || request.Offline != nil || request.SetsAddresses()
	return request.ID == opcode.NodeSetParams && !changesMore && !r.HasReported("candidate-not-ready", "cleanup-failed")
}

// isProvedOn reports whether the list of remaining access speaks for all that the job does on a node,
// and has nothing there.
func isProvedOn(r *engine.Run, n *state.Node, list remaining.List) bool {
	isOpen := func(e remaining.Entry) bool { return e.Node == n.Name && e.Severity != remaining.Listed }
	return NeedsOnlyMap(r, n) && !slices.ContainsFunc(list, isOpen)
}

// isInEffect reports whether an operation has succeeded, or has failed after its commit.
func isInEffect(r *engine.Run, op int) bool {
	hasRun := r.Update.OpStatus[op] == state.JobSuccess || (op == r.Index && r.HasCommitted())
	return hasRun && !opcode.ParseOptions(r.Job.Ops[op]).DryRun
}

// mergeEntries appends the further entries that a list lacks.
func mergeEntries(list, further remaining.List) remaining.List {
	known := map[string]bool{}
	for _, e := range list {
		known[e.ID] = true
	}
	return append(list, slices.DeleteFunc(further, func(e remaining.Entry) bool { return known[e.ID] })...)
}

// recordSelection records and returns the entries that concern an operation.
func recordSelection(ctx context.Context, r *engine.Run, op int) (entries remaining.List) {
	part := makeSelection(r.State(), r.Job.Ops[op])
	switch people := listRevokedPeople(r, opcode.ParseRequest(r.Job.Ops[op])); {
	case part == nil:
		return nil
	case len(people) > 0:
		entries = r.Master.SurveyPeople(ctx, people)
	case part.fresh:
		entries = r.Master.RefreshRemaining(ctx)
	default:
		entries = r.Master.Remaining()
	}

	entries = slices.DeleteFunc(slices.Clone(entries), func(e remaining.Entry) bool { return !part.covers(e) })
	r.RecordAccess(op, entries, part.awaits)
	return entries
}

// listRevokedPeople returns the people whom an operation removes, or from whom it has taken SSH keys.
func listRevokedPeople(r *engine.Run, request opcode.Request) []string {
	if !opcode.ChangesPeople(request.ID) {
		return nil
	}

	people := request.ListRemovedPeople()
	record := r.State().Revocations
	for _, k := range slices.Concat(record.Keys, record.Partial) {
		isAffected := request.Name == "" || k.Holder.Name == request.Name
		if k.Holder.Kind == remaining.Person && k.Ends.IsZero() && isAffected && r.HasCommitted() && !k.Time.Before(r.Job.Received) {
			people = append(people, k.Holder.Name)
		}
	}
	return people
}

// reportReceipt says what the nodes have done about the SSH keys that these people have lost.
func reportReceipt(r *engine.Run, people []string) {
	if len(people) == 0 {
		return
	}
	for _, e := range r.Master.Remaining() {
		if e.Reason == remaining.CopiedMachine {
			r.Report(e.AsFinding())
		}
	}
	for _, f := range r.Master.DescribeSearch(people) {
		if f.Code == remaining.CodeSummary && r.State().FeatureLevel < state.LevelFindings {
			continue // commands would not recognize it in the log, and would print a second verdict
		}
		if f.Code == remaining.CodeNotSearched { // the names of accounts are those of people
			f.People = people
		}
		r.Report(f)
	}
}
