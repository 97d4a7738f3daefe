// Package nodeops has the plans and steps of the operations about nodes: their roles, addresses,
// host keys and tags.
package nodeops

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// Operations binds the declarations to their plans.
var Operations = []engine.Operation{
	engine.Bind(ops.NodeSetParams, modifyNode),
	engine.Bind(ops.NodeRename, renameNode),
	engine.Bind(ops.NodeAdd, addNode),
	engine.Bind(ops.NodeReadd, readdNode).OnResume(resumeReadd),
	engine.Bind(ops.NodeRemove, removeNode),
	engine.Bind(ops.NodeRekey, rekeyNode),
	engine.Bind(ops.NodeAcceptHostKeys, decideHostKeys),
	engine.Bind(ops.TagsSet, setTags),
	engine.Bind(ops.TagsDel, deleteTags),
}

// Steps lists the steps that follow the commit of a role.
var Steps = []engine.Step{
	{Kind: roles.StepKeysInstall, Run: runInstallStep},
	{Kind: roles.StepKeysDestroy, Run: runDestroyStep},
	{Kind: roles.StepLeave, Run: runLeaveStep},
	{Kind: roles.StepPool, Run: runPoolStep, DryRun: "fill the candidate pool"},
	{Kind: roles.StepIsolation, Run: runIsolationStep},
	{Kind: stepPromote, Run: runPromoteStep},
}

func modifyNode(ctx context.Context, r *engine.Run, op ops.NodeModifyRequest) (json.RawMessage, error) {
	if op.Moves() {
		return setAddress(ctx, r, op)
	}
	var last roles.Plan
	req := op.ToModify(r.Options)
	req.GanetiSync = r.Job.Actor == state.GanetiSyncActor
	result, err := changeRole(ctx, r, func(s *state.State) (_ roles.Plan, err error) {
		if n := s.Find(op.Node); n != nil && n.StaysOut && r.Job.Actor == state.SelfActor {
			return roles.Plan{}, ops.Prereq(roles.WrongState, "An administrator has demoted node %s meanwhile", n.Name)
		}
		last, err = planAllowedChange(ctx, r, s, req)
		if err == nil && op.RoleRegular {
			last = planEndOfMaintenance(ctx, r, s, req, last)
		}
		return last, err
	})
	if err == nil && op.MasterCapable != nil && !last.Has(roles.StepIsolation) {
		reportIsolation(r, last)
	}
	return result, err
}

// planEndOfMaintenance is the one exception to the rule that master_candidate=false leaves a node
// regular. Ganeti's clients end a maintenance with the role "regular", and expect that the node is
// promoted if the pool has room. In every other case it returns regular, the plan by that rule.
func planEndOfMaintenance(
	ctx context.Context, r *engine.Run, s *state.State, req roles.Modify, regular roles.Plan,
) roles.Plan {
	req.MasterCandidate = nil
	p, err := planAllowedChange(ctx, r, s, req)
	if err != nil || !p.Promotes() || roles.Pool(s).Now >= s.Params.CandidatePoolSize {
		return regular
	}
	if regular.Has(roles.StepPool) {
		p.Steps = append(p.Steps, roles.Step{Kind: roles.StepPool, Node: p.Node})
	}
	p.Messages = append(p.Messages, roles.Message{Finding: &finding.Finding{
		Code:     "regular-promotes",
		Advisory: true,
		Subjects: finding.AboutNode(p.Name, ""),
		Text:     `as in Ganeti, the role "regular" promotes a drained or offline node if the candidate pool has room`,
		Remedies: []finding.Remedy{
			finding.GiveAdvice("set master_candidate, drained and offline to false with POST /2/nodes/NODE/modify").
				WithCondition("to prevent that"),
		},
	}})
	return p
}

// addNode runs after the first contact of an admitted node. The pre phase of its hooks
// ran when the node's join token was made.
func addNode(ctx context.Context, r *engine.Run, op ops.NodeRequest) (json.RawMessage, error) {
	n, err := roles.Find(r.State(), op.Node)
	if err != nil {
		return nil, err
	}
	plan, err := planAllowedJoin(ctx, r, n.UUID)
	if err != nil {
		return nil, err
	}
	result, err := runPlan(ctx, r, appendPostStep(plan))
	if n := r.State().Node(n.UUID); err == nil && n != nil && n.Flags.MasterCapable {
		logScopedAccess(r, n, r.State().ListScopedAccess(n))
	} else if err == nil && n != nil {
		completeIsolation(ctx, r, n)
	}
	if err == nil && plan.NoOp() {
		r.RunPostHooks(ctx, n)
	}
	return result, err
}

func removeNode(ctx context.Context, r *engine.Run, op ops.NodeRemoveRequest) (json.RawMessage, error) {
	if t, ok := FindRemoved(r.State(), op.Node); ok {
		r.Log(fmt.Sprintf(" - INFO: Node %s was removed from the cluster at %s", t.Name, t.Removed.Format(time.RFC3339)))
		return endUnchanged(ctx, r, t.UUID, [][2]string{})
	}
	return changeRole(ctx, r, func(s *state.State) (roles.Plan, error) { return planRemoval(s, op, r.Now()) })
}

// FindRemoved returns the removed node that a name or UUID refers to, the newest if
// there are several. ok is false if a present node has that name or UUID.
func FindRemoved(s *state.State, ref string) (found state.Tombstone, ok bool) {
	if _, err := roles.Find(s, ref); err == nil {
		return found, false
	}
	if name, err := cluster.ParseName(ref); err == nil {
		ref = string(name)
	}
	for _, t := range s.Removed { // the oldest first
		if name := string(t.Name); name == ref || strings.HasPrefix(name, ref+".") || t.UUID.String() == ref {
			found, ok = t, true
		}
	}
	return found, ok
}
