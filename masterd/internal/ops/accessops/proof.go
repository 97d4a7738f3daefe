package accessops

import (
	"context"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/access"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops/rotateops"
	"rolekey/masterd/opcode"
)

// SurveyNodes asks the nodes what is left of the access of those from which the job has taken a
// role. It does not ask these themselves: they may be down, and their word proves nothing.
func SurveyNodes(ctx context.Context, r *engine.Run) {
	var lost []cluster.NodeID
	for i, raw := range r.Job.Ops {
		if request := opcode.ParseRequest(raw); request.TakesRole() && isInEffect(r, i) {
			id, _ := resolveNode(r.State(), request.Node)
			lost = append(lost, id)
		}
	}
	if len(lost) > 0 {
		r.Master.SurveyNodes(ctx, lost)
	}
}

// recordProof reports what the survey has shown about the node from which an operation has taken a
// role, and returns the entries that concern that node.
func recordProof(r *engine.Run, op int) remaining.List {
	id, name := resolveNode(r.State(), opcode.ParseRequest(r.Job.Ops[op]).Node)
	proof, concernsNode := r.Master.ProveLoss(access.Loss{Node: id, Name: name, Surveyed: r.Surveyed}), matchNode(name)
	entries := slices.DeleteFunc(slices.Clone(r.Master.Remaining()), func(e remaining.Entry) bool { return !concernsNode(e) && !proof.IsHeld(e) })
	r.RecordAccess(op, entries.OmitReason(remaining.KnownSharedKey), proof.OpensRoot)
	if slices.ContainsFunc(entries, func(e remaining.Entry) bool { return e.Reason == remaining.KnownSharedKey }) {
		rotateops.WarnOfSharedKey(r, name)
	}
	for _, f := range proof.Findings {
		r.Report(f)
	}
	return entries
}
