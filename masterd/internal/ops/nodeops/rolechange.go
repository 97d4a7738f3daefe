package nodeops

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"rolekey/cluster"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops/rotateops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// Package roles decides what a change of role does, and this file carries out its plan. A promotion
// creates the node's keys before the commit, because the new map must list them. A demotion destroys
// them after the commit (demote.go), so that it takes effect without the node's help.

// changeRole carries out a plan between the two phases of its hooks. It plans again after
// the pre phase, during which the state may have changed.
func changeRole(
	ctx context.Context, r *engine.Run, plan func(*state.State) (roles.Plan, error),
) (json.RawMessage, error) {
	p, err := plan(r.State())
	if err != nil {
		return nil, err
	}
	n := r.State().Node(p.Node)
	willCommit := n != nil && !p.NoOp() && !r.DryRun
	if willCommit {
		if err := r.PrepareCommit(ctx, n, takesRole(p)); err != nil {
			return nil, err
		}
		if p, err = plan(r.State()); err != nil {
			return nil, err
		}
	}
	return runPlan(ctx, r, appendPostStep(p))
}

// runPlan runs the steps of a plan up to its commit. The commit notes the others, and
// the engine runs them.
func runPlan(ctx context.Context, r *engine.Run, p roles.Plan) (json.RawMessage, error) {
	if err := probeNode(ctx, r, p); err != nil { // first, because the messages announce the change
		return nil, err
	}

	r.ReportMessages(p.Messages...)
	left := engine.Checkpoint{Op: r.Index, Results: listPairs(p.Results)}
	if n := r.State().Node(p.Node); n != nil {
		left.Node = *n
	}
	if p.NoOp() {
		if !r.DryRun {
			destroyLeftoverKeys(ctx, r, p.Node)
		}
		if r.DryRun && p.Has(roles.StepPool) {
			PreviewPool(ctx, r, r.State(), p.Node)
		} else if p.Has(roles.StepPool) {
			if err := FillPool(ctx, r, p.Node); err != nil {
				return nil, err
			}
		}
		return endUnchanged(ctx, r, p.Node, left.Results)
	}
	change := roleChange{plan: p, precondition: r.Planned.MakePremise(p.Node)}
	if p.Demotes() {
		v, err := checkLoss(ctx, r, p.Node)
		if err != nil {
			return nil, err
		}
		change.voters = roles.VotersAfterLoss(v.MapVoters, p.Node, v.Leader, v.Reachable)
		change.precondition.MapVoters, change.precondition.RaftVoters = v.MapVoters, v.RaftVoters
	}
	if r.DryRun {
		return dryRunCommand(ctx, r, change, left.Results)
	}
	for i, step := range p.Steps {
		var err error
		switch step.Kind {
		case roles.StepKeysCreate:
			change.keys, change.cert, err = createKeys(ctx, r, p.Node)
			if err != nil {
				destroyLeftoverKeys(ctx, r, p.Node)
			}
		case roles.StepCommit:
			left.Steps = p.Steps[i+1:]
			left.AddNote(promotionNote{Cert: change.cert})
			if p.Demotes() {
				rotateops.AddSharedKeyStep(r, &left)
			}
			if p.Promotes() {
				defer announcePromotion(r, p)()
			}
			return change.commitChange(ctx, r, &left)
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, errors.New("the plan commits nothing")
}

// probeNode returns an error if a node that will be online does not answer.
func probeNode(ctx context.Context, r *engine.Run, p roles.Plan) error {
	if !p.Has(roles.StepProbe) {
		return nil
	}

	err := r.Master.Answers(ctx, p.Node)
	switch {
	case err == nil:
		return nil
	case cluster.CodeOf(err) == cluster.CodeUnsupportedFormat:
		return &roles.PrereqError{
			Class: roles.Environment,
			Msg:   fmt.Sprintf("Node %s cannot be online: %v", p.Name, err),
			Hint:  cluster.HintOf(err),
		}
	}

	refusal := p.NoVersion()
	refusal.Hint = "the node does not answer, and stays offline; start its machine and rolekey-noded, then repeat the command"
	return refusal
}

// roleChange is a plan, with the results of the checks and steps that precede its commit. These take
// time, in which the voters or the node may change. The commit is refused unless precondition still holds.
type roleChange struct {
	plan         roles.Plan
	precondition *state.Premise
	voters       []cluster.NodeID     // the map's voters after a loss of role; nil: as before
	keys         *state.CandidateKeys // the new public keys of a promoted node
	cert         []byte               // its new candidate certificate
}

// makeCommand is the engine.Command that makes the change.
func (c roleChange) makeCommand(u *state.JobUpdate) (string, any) {
	if c.plan.Remove {
		body := state.NodeRemove{Node: c.plan.Node, Job: u, Premise: c.precondition}
		if c.voters != nil {
			body.Voters = &c.voters
		}
		return state.KindNodeRemove, body
	}
	body := c.plan.Change(c.voters)
	body.Keys = c.keys
	body.Candidate = c.cert
	body.Job = u
	body.Premise = c.precondition
	return state.KindNodeChange, body
}

// appendPostStep appends the post phase to a plan, unless the plan changes nothing.
func appendPostStep(p roles.Plan) roles.Plan {
	if !p.NoOp() {
		p.Steps = append(p.Steps, engine.MakePostStep(p.Node))
	}
	return p
}

// takesRole reports whether a plan takes a role away. The node that loses one does not run
// the pre phase: its scripts could veto the change or delay it.
func takesRole(p roles.Plan) bool {
	was, is := p.OldFlags, p.NewFlags
	goesOffline := is.Offline && !was.Offline
	getsDrained := is.Drained && !was.Drained
	return p.Demotes() || goesOffline || getsDrained
}

// endUnchanged ends an operation whose node is already as requested, or already removed.
func endUnchanged(ctx context.Context, r *engine.Run, id cluster.NodeID, results [][2]string) (json.RawMessage, error) {
	known := roles.KnownSharedKeys(r.State(), id)
	skipsRotation := len(known) == 0 || r.NoRotate || r.DryRun
	if skipsRotation {
		return json.Marshal(results)
	}
	// The node lost its role earlier, but other nodes still accept a shared SSH key that it knows.
	left := &engine.Checkpoint{Op: r.Index, Results: results}
	rotateops.RetireSharedKeys(left, known)
	return r.Commit(ctx, left, engine.UpdateOnly)
}

func listPairs(flags []roles.Flag) [][2]string {
	out := [][2]string{}
	for _, f := range flags {
		out = append(out, f.Pair())
	}
	return out
}

// commitChange commits the change, runs the steps that are left, and waits for voters that it has cost.
func (c roleChange) commitChange(ctx context.Context, r *engine.Run, left *engine.Checkpoint) (json.RawMessage, error) {
	result, err := r.Commit(ctx, left, c.makeCommand)
	if err == nil && len(c.voters) == 1 {
		awaitThreeVoters(ctx, r)
	}
	return result, err
}
