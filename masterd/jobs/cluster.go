package jobs

import (
	"context"
	"encoding/json"
	"fmt"

	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// clusterSetParams changes the cluster's parameters, as Ganeti's LUClusterSetParams
// does. If the candidate pool grows, it is filled; if it shrinks, nobody is demoted.
func clusterSetParams(ctx context.Context, r *run, raw json.RawMessage) (json.RawMessage, error) {
	var op struct {
		state.ParamsPatch
		opSSH
		RAPI bool `json:"rapi"`
	}
	if err := json.Unmarshal(raw, &op); err != nil {
		return nil, errUnreadable
	}
	s := r.c.State()
	if err := op.opSSH.into(s, &op.ParamsPatch); err != nil {
		return nil, err
	}
	if err := roles.CheckParams(s, op.ParamsPatch, op.RAPI); err != nil {
		return nil, err
	}
	after := s.Params.Patch(op.ParamsPatch)
	left := &resume{Op: r.op, Results: [][2]string{}}
	if after.CandidatePoolSize != s.Params.CandidatePoolSize {
		left.Steps = []roles.Step{{Kind: roles.StepPool}}
		if m, ok := roles.StayNotice(s, after.CandidatePoolSize); ok {
			r.say(m.String())
		}
	}
	roll, retire := rollFor(s, after)
	left.Steps, left.Retire = append(roll, left.Steps...), retire
	for _, m := range roles.ParamsNotices(s.Params, after) {
		r.say(m.String())
	}
	return r.commitCluster(ctx, state.KindParamsChange, left, func(u *state.JobUpdate) any {
		return state.ParamsChange{Params: op.ParamsPatch, Job: u}
	})
}

// opSSH has members of opcode.ClusterSetParams under Ganeti's names. Ganeti has them at
// init only.
type opSSH struct {
	Setup *bool   `json:"modify_ssh_setup"`
	Type  *string `json:"ssh_key_type"`
	Bits  *int    `json:"ssh_key_bits"`
}

// into adds the requested kind of SSH key to a change of parameters. Bits without a type
// belong to the present type. The present type without bits keeps its bits.
func (op opSSH) into(s *state.State, p *state.ParamsPatch) error {
	if op.Setup != nil {
		p.SSHSetup = op.Setup
	}
	if op.Type == nil && op.Bits == nil {
		return nil
	}
	spec := s.Params.SSH().KeySpec()
	if op.Type != nil && *op.Type != spec.Type {
		spec = cluster.SSHKeySpec{Type: *op.Type}
	}
	if op.Bits != nil {
		spec.Bits = *op.Bits
	}
	spec, err := cluster.ParseSSHKeySpec(spec.Type, spec.Bits)
	if err != nil {
		return prereq(roles.WrongInput, "%v", err)
	}
	p.SSHKey = &spec
	return nil
}

// clusterRename changes the cluster's name. Its UUID stays, and everything is bound to
// that.
func clusterRename(ctx context.Context, r *run, raw json.RawMessage) (json.RawMessage, error) {
	var op struct {
		Name cluster.Name `json:"name"`
	}
	if err := json.Unmarshal(raw, &op); err != nil {
		return nil, &roles.PrereqError{Class: roles.WrongInput, Msg: fmt.Sprintf("The new name of the cluster is not valid: %v", err)}
	}
	if op.Name == r.c.State().Cluster.Name {
		return nil, &roles.PrereqError{Class: roles.WrongInput, Msg: "Neither the name nor the IP address of the cluster has changed"}
	}
	left := &resume{Op: r.op, Results: [][2]string{}}
	return r.commitCluster(ctx, state.KindClusterChange, left, func(u *state.JobUpdate) any {
		return state.ClusterChange{Name: &op.Name, Job: u}
	})
}

// commitCluster commits a change of the whole cluster. The same entry notes what is left
// to do.
func (r *run) commitCluster(ctx context.Context, kind string, left *resume, body func(*state.JobUpdate) any) (json.RawMessage, error) {
	if r.dry {
		return r.rehearseCluster(kind, left, body(nil))
	}
	if err := r.before(ctx, nil, false); err != nil {
		return nil, err
	}
	left.Steps = append(left.Steps, postStep(cluster.NodeID{}))
	result, err := r.commit(ctx, left, func(u *state.JobUpdate) (string, any) { return kind, body(u) })
	if err != nil {
		return nil, asPrereq(err)
	}
	return result, nil
}

// checkCommand returns the error with which the state would refuse a command, for a dry run.
func (r *run) checkCommand(kind string, body any) error {
	_, err := state.Propose(r.c.State(), kind, body, state.Meta{Time: r.c.Now()})
	return err
}

// rehearseCluster checks a change, and says what it would do.
func (r *run) rehearseCluster(kind string, left *resume, body any) (json.RawMessage, error) {
	if err := r.checkCommand(kind, body); err != nil {
		return nil, asPrereq(err)
	}
	r.wouldDo("change the cluster, and publish a new map if that says something else")
	for _, step := range left.Steps {
		switch step.Kind {
		case stepRoll:
			r.wouldDo("replace the SSH keys of the master candidates")
		case roles.StepPool:
			r.wouldDo("fill the candidate pool")
		case stepLock:
			r.wouldDo("have the master candidates encrypt their data with new keys, and renew the keys of the cluster that were readable")
		case stepRelock:
			r.wouldDo("have the master candidates encrypt their data with new keys")
		}
	}
	return json.Marshal(left.Results)
}

// asPrereq turns the state's refusal of a command into Ganeti's error for requests that
// changed nothing.
func asPrereq(err error) error {
	class := map[cluster.Code]roles.Class{
		cluster.CodeConflict: roles.WrongState, cluster.CodeBadFormat: roles.WrongInput, cluster.CodeTooLarge: roles.WrongInput,
	}[cluster.CodeOf(err)]
	if class == "" {
		return err
	}
	return &roles.PrereqError{Class: class, Msg: err.Error(), Hint: cluster.HintOf(err)}
}
