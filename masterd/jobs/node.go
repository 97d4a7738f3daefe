package jobs

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// The code in node*.go implements the job operations that change nodes: their roles, addresses, host keys and
// tags. Each operation has a plan, which checks the request and commits the change, and may have steps
// that run after the commit.
//
// A node must be isolated before people with a scope can be root on it. Isolation bars the node from
// becoming a master candidate, and the node confirms that it holds none of a candidate's keys or data.

// nodeOperations binds each node operation that package ops declares to the function that implements it.
var nodeOperations = []engine.Operation{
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

// nodeSteps lists the job steps that can run after a role change has been committed.
var nodeSteps = []engine.Step{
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

// planEndOfMaintenance plans a request for the role "regular". Ganeti's clients send this request to
// end a node's maintenance, and expect the node to be promoted if the candidate pool has room. This is
// the only case in which a request with master_candidate=false promotes a node.
//
// The parameter regular is the plan without a promotion. That plan is returned unchanged if the
// node is not to be promoted.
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

// addNode finishes adding a node after it has joined and made its first contact. It runs only the post
// hooks, because the pre hooks ran when the node's join token was created.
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
	if t, ok := findRemoved(r.State(), op.Node); ok {
		r.Log(fmt.Sprintf(" - INFO: Node %s was removed from the cluster at %s", t.Name, t.Removed.Format(time.RFC3339)))
		return endUnchanged(ctx, r, t.UUID, [][2]string{})
	}
	return changeRole(ctx, r, func(s *state.State) (roles.Plan, error) { return planRemoval(s, op, r.Now()) })
}

// findRemoved looks up a removed node by name or UUID. If several match, it returns the most recently
// removed one. ok is false if none matches, or if ref refers to a node that is still in the cluster.
func findRemoved(s *state.State, ref string) (found state.Tombstone, ok bool) {
	if _, err := roles.Find(s, ref); err == nil {
		return found, false
	}
	if name, err := cluster.ParseName(ref); err == nil {
		ref = string(name)
	}
	// s.Removed is sorted oldest first, so the last match is the newest.
	for _, t := range s.Removed {
		if name := string(t.Name); name == ref || strings.HasPrefix(name, ref+".") || t.UUID.String() == ref {
			found, ok = t, true
		}
	}
	return found, ok
}
