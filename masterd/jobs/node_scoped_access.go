package jobs

import (
	"context"
	"fmt"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// checkScopedAccess returns an error if node id must not be promoted because a person with a scope may
// still be root there. A scope limits a person's access to certain nodes. If the node used to be one of
// them, it must send a new report to show that the access is gone.
//
// createKeys calls this function, so the check applies to every promotion.
func checkScopedAccess(ctx context.Context, r *engine.Run, id cluster.NodeID) error {
	n := r.State().Node(id)
	if n == nil {
		return nil
	}

	open, err := r.Master.RefreshScopedAccess(ctx, n)
	const refusal = "Node %s cannot be a master candidate while a scoped person may be root there: "
	var p *roles.PrereqError
	switch {
	case len(open) > 0:
		p = ops.Prereq(roles.WrongState, refusal+"%s", n.Name, open[0])
		p.Hint = fmt.Sprintf("gnt-cluster remaining lists all that is open, and how to close it. Then: gnt-node promote %s", n.Name)
	case err != nil:
		p = ops.Prereq(roles.Environment, refusal+"it has not reported its key files and connections: %v", n.Name, err)
		p.Hint = fmt.Sprintf("on %s: noded check, and correct what it reports. Then on the master: gnt-node promote %[1]s", n.Name)
	default:
		return nil
	}
	return p
}

// planAllowedChange plans a change of a node's flags, and checks any resulting promotion with
// checkScopedAccess. If the check fails for an explicitly requested promotion, it returns the error. If
// the promotion would only be a side effect, it plans the rest of the change and adds a warning.
func planAllowedChange(ctx context.Context, r *engine.Run, s *state.State, req roles.Modify) (roles.Plan, error) {
	p, err := roles.PlanModify(s, req)
	if err != nil || !p.Promotes() {
		return p, err
	}
	refused := checkScopedAccess(ctx, r, p.Node)
	if refused == nil || (req.MasterCandidate != nil && *req.MasterCandidate) {
		return p, refused
	}
	req.NoPromotion = true
	p, err = roles.PlanModify(s, req)
	p.Messages = append(p.Messages, describeRefusedPromotion(p.Name, refused))
	return p, err
}

// planAllowedJoin returns the plan of roles.PlanJoin for a node that has just joined. If that plan
// promotes the node and checkScopedAccess refuses, the promotion is replaced by a warning.
func planAllowedJoin(ctx context.Context, r *engine.Run, id cluster.NodeID) (roles.Plan, error) {
	p, err := roles.PlanJoin(r.State(), id)
	if err != nil || !p.Promotes() {
		return p, err
	}
	if refused := checkScopedAccess(ctx, r, id); refused != nil {
		p.NewFlags = p.OldFlags
		p.NewRole = p.OldRole
		p.Steps = nil
		p.Messages = []roles.Message{describeRefusedPromotion(p.Name, refused)}
	}
	return p, nil
}

func describeRefusedPromotion(node cluster.Name, refused error) roles.Message {
	f := describeNotPromoted(node, refused)
	f.Advisory = true
	return roles.Message{Warning: true, Text: refused.Error(), Finding: &f}
}

const codeNotPromoted finding.Code = "not-promoted"

func describeNotPromoted(node cluster.Name, why error) finding.Finding {
	return finding.Finding{
		Code:     codeNotPromoted,
		Subjects: finding.AboutNode(node, why.Error()),
		Text:     "was not promoted",
		Remedies: []finding.Remedy{finding.RunInCluster("gnt-cluster remaining").WithCondition("to see what is open there")},
	}
}
