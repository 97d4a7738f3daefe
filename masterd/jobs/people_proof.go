package jobs

import (
	"context"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/access"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
)

// scanNodes finds the nodes whose role the job has revoked, and asks all other nodes what access the
// revoked nodes still have. The revoked nodes themselves are not queried: they may be down, and their
// answers would prove nothing. The master keeps the collected answers for recordProof.
func scanNodes(ctx context.Context, r *engine.Run) {
	var lost []cluster.NodeID
	for i, raw := range r.Job.Ops {
		request := opcode.ParseRequest(raw)
		if request.TakesRole() && isInEffect(r, i) {
			id, _ := resolveNode(r.State(), request.Node)
			lost = append(lost, id)
		}
	}
	if len(lost) > 0 {
		r.Master.ScanNodes(ctx, lost)
	}
}

// recordProof reports what scanNodes found out about the node whose role was revoked by the operation
// with index op. It returns the entries of remaining access that concern that node or its credentials.
func recordProof(r *engine.Run, op int) remaining.List {
	id, name := resolveNode(r.State(), opcode.ParseRequest(r.Job.Ops[op]).Node)
	if r.State().Role(id).Candidate() { // this job or a later one has promoted the node again
		r.Log(" - RESULT: Node " + string(name) + " is a master candidate, so it has access to the cluster")
		return nil
	}
	proof := r.Master.ProveLoss(access.Loss{Node: id, Name: name, Scanned: r.Scanned})
	concernsNode := matchNode(name)
	isUnrelated := func(e remaining.Entry) bool { return !concernsNode(e) && !proof.IsHeld(e) }
	entries := slices.DeleteFunc(slices.Clone(r.Master.Remaining()), isUnrelated)

	// The node may still know the SSH key that all candidates share. Omit those entries here, because
	// warnOfSharedKey reports that case below.
	r.RecordAccess(op, entries.OmitReason(remaining.KnownSharedKey), proof.OpensRoot)
	isSharedKey := func(e remaining.Entry) bool { return e.Reason == remaining.KnownSharedKey }
	if slices.ContainsFunc(entries, isSharedKey) {
		warnOfSharedKey(r, name)
	}
	for _, f := range proof.Findings {
		r.Report(f)
	}
	return entries
}
