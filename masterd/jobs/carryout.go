package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// perform carries out a plan between the two phases of its hooks. It plans again after
// the pre phase, during which the state may have changed.
func (r *run) perform(ctx context.Context, plan func(*state.State) (roles.Plan, error)) (json.RawMessage, error) {
	p, err := plan(r.c.State())
	if err != nil {
		return nil, err
	}
	if n := r.c.State().Node(p.Node); n != nil && !p.NoOp() && !r.dry {
		if err := r.before(ctx, n, loses(p)); err != nil {
			return nil, err
		}
		if p, err = plan(r.c.State()); err != nil {
			return nil, err
		}
	}
	return r.carryOut(ctx, withPost(p))
}

// carryOut runs the steps of a plan up to its commit. The commit notes the others, and
// after runs them.
func (r *run) carryOut(ctx context.Context, p roles.Plan) (json.RawMessage, error) {
	for _, m := range p.Messages {
		r.say(m.String())
	}
	left := resume{Op: r.op, Results: pairs(p.Results)}
	if n := r.c.State().Node(p.Node); n != nil {
		left.Node = *n
	}
	if p.NoOp() {
		if !r.dry {
			r.tidy(ctx, p.Node)
		}
		if !r.dry && p.Has(roles.StepPool) {
			if err := r.fillPool(ctx, p.Node); err != nil {
				return nil, err
			}
		}
		return r.unchanged(ctx, p.Node, left.Results)
	}
	if p.Demotes() {
		v, err := r.mayLose(ctx, p.Node)
		if err != nil {
			return nil, err
		}
		left.voters = roles.VotersAfterLoss(v.MapVoters, p.Node, v.Leader, v.Reachable)
	}
	if r.dry {
		return r.rehearseCommand(ctx, p, &left)
	}
	var keys *state.CandidateKeys
	for i, step := range p.Steps {
		var err error
		switch step.Kind {
		case roles.StepProbe:
			err = r.probe(ctx, p)
		case roles.StepKeysCreate:
			keys, left.Cert, err = r.createKeys(ctx, p.Node)
			if err != nil {
				r.tidy(ctx, p.Node)
			}
		case roles.StepCommit:
			left.Steps = p.Steps[i+1:]
			if p.Demotes() {
				r.rotates(&left)
			}
			return r.commit(ctx, &left, commandOf(p, keys, &left))
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, errors.New("the plan commits nothing")
}

// rehearseCommand checks the command of a plan, and says what the plan would do. The command of
// a promotion cannot be checked, because the node has made no keys.
func (r *run) rehearseCommand(ctx context.Context, p roles.Plan, left *resume) (json.RawMessage, error) {
	if !p.Has(roles.StepKeysCreate) {
		if err := r.checkCommand(commandOf(p, nil, left)(nil)); err != nil {
			return nil, err
		}
	}
	return r.rehearse(ctx, p, left.Results)
}

// tidy destroys the keys that an interrupted promotion left on a node. Its failure needs
// no warning, because noded destroys them later, and such keys open nothing.
func (r *run) tidy(ctx context.Context, id cluster.NodeID) {
	if n := r.c.State().Node(id); n == nil || n.Flags.MasterCandidate || n.Flags.Offline || ctx.Err() != nil {
		return
	}
	_, _ = r.c.KeyDestroy(ctx, id)
}

// mayLose tries so often: a voter may need a moment to answer if it has just started or
// its machine is busy.
const (
	lossTries = 4
	lossPause = 400 * time.Millisecond
)

// mayLose returns an error if the cluster could not decide any more without a node.
func (r *run) mayLose(ctx context.Context, id cluster.NodeID) (roles.View, error) {
	for try := 1; ; try++ {
		v := r.c.Voting(ctx)
		err := roles.CheckLoss(v, id, r.name)
		if err == nil || try == lossTries {
			return v, err
		}
		select {
		case <-time.After(lossPause):
		case <-ctx.Done():
			return v, context.Cause(ctx)
		}
	}
}

// probe returns an error if a node that will be online does not answer.
func (r *run) probe(ctx context.Context, p roles.Plan) error {
	err := r.c.Answers(ctx, p.Node)
	switch {
	case err == nil:
		return nil
	case cluster.CodeOf(err) == cluster.CodeUnsupportedFormat:
		return &roles.PrereqError{Class: roles.Environment, Msg: fmt.Sprintf("Node %s cannot be online: %v", p.Name, err), Hint: cluster.HintOf(err)}
	}
	return p.NoVersion()
}

// commandOf returns the command that makes the change of a plan.
func commandOf(p roles.Plan, keys *state.CandidateKeys, left *resume) func(u *state.JobUpdate) (kind string, body any) {
	voters := left.voters
	return func(u *state.JobUpdate) (string, any) {
		if p.Remove {
			body := state.NodeRemove{Node: p.Node, Job: u}
			if voters != nil {
				body.Voters = &voters
			}
			return state.KindNodeRemove, body
		}
		body := p.Change(voters)
		body.Keys, body.Candidate, body.Job = keys, left.Cert, u
		return state.KindNodeChange, body
	}
}

// commit commits one command together with the steps that are left, and then runs these.
func (r *run) commit(ctx context.Context, left *resume, command func(u *state.JobUpdate) (kind string, body any)) (json.RawMessage, error) {
	left.Node = brief(left.Node)
	data, err := json.Marshal(left)
	if err != nil {
		return nil, err
	}
	step := stepCommitted
	u := r.said()
	u.Status, u.Step, u.Data = state.JobRunning, &step, data
	kind, body := command(&u)
	spread, err := r.c.Change(ctx, kind, body, r.job.Actor, r.job.RequestID)
	if err != nil {
		return nil, err
	}
	r.drained()
	if spread.All > 0 { // else there is no new map
		r.report(spread)
	}
	return r.after(ctx, left)
}

// rest resumes a job whose commit an earlier master made.
func (r *run) rest(ctx context.Context, left *resume) (json.RawMessage, error) {
	spread, err := r.c.Republish(ctx)
	if err != nil {
		return nil, err
	}
	r.report(spread)
	return r.after(ctx, left)
}

// after runs the steps that follow the publication of the map. If one of them fails, the
// change is in force all the same.
func (r *run) after(ctx context.Context, left *resume) (json.RawMessage, error) {
	var failed error
	for _, step := range left.Steps {
		var err error
		switch step.Kind {
		case stepRenewDue:
			failed = errors.Join(failed, r.renewDue(ctx))
		case stepRenewCA, stepRenewCerts, stepRenewSigning, stepRenewGossip, stepRenewAuthorities, stepRenewRAPI:
			failed = errors.Join(failed, r.renewOne(ctx, left, step.Kind, failed))
		case stepRoll:
			if left.Renew != nil {
				failed = errors.Join(failed, r.renewOne(ctx, left, step.Kind, failed))
				break
			}
			failed = errors.Join(failed, r.roll(ctx, left))
		case stepLock:
			failed = errors.Join(failed, r.lock(ctx, left))
		case stepRelock:
			err = r.relock(ctx, left)
		case roles.StepKeysInstall:
			err = r.install(ctx, left)
		case roles.StepKeysDestroy:
			err = r.destroy(ctx, left)
			failed = errors.Join(failed, r.voteless(ctx, left.Node.Name))
		case roles.StepLeave:
			err = errors.Join(r.rotateGossip(ctx), r.dismiss(ctx, &left.Node))
			failed = errors.Join(failed, r.voteless(ctx, left.Node.Name))
		case roles.StepPool:
			err = r.fillPool(ctx, left.Node.UUID)
		case stepPromote:
			err = r.promote(ctx, left.Node.UUID)
		case stepHooks:
			r.postHooks(ctx, &left.Node)
		case stepFarewell:
			r.farewell(ctx, left.Admin)
		case stepOtherLines:
			r.warnOfOtherLines(ctx, r.c.State().Admin(left.Admin.Name))
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if err != nil {
			r.say(fmt.Sprintf(" - WARNING: %v", err))
		}
	}
	if failed != nil {
		return nil, failed
	}
	return json.Marshal(left.Results)
}

func (r *run) destroy(ctx context.Context, left *resume) error {
	if n := r.c.State().Node(left.Node.UUID); n != nil && n.Flags.MasterCandidate {
		return nil // an earlier master has given it new keys
	}
	reply, err := r.c.KeyDestroy(ctx, left.Node.UUID)
	return Remains(left.Node.Name, reply, err)
}

// Remains returns an error if a node may still have keys after it was told to destroy
// them.
func Remains(node cluster.Name, reply rpc.KeyDestroyReply, err error) error {
	if err != nil {
		return fmt.Errorf("node %s has not confirmed that its keys are destroyed; they open nothing any more: %w", node, err)
	}
	if len(reply.Problems) > 0 {
		return fmt.Errorf("node %s could not destroy all its keys, which open nothing any more: %s", node, strings.Join(reply.Problems, "; "))
	}
	return nil
}
