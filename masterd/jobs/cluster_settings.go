package jobs

import (
	"context"
	"encoding/json"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// setParams changes the cluster's parameters, as Ganeti's LUClusterSetParams
// does. If the candidate pool grows, it is filled; if it shrinks, nobody is demoted.
func setParams(ctx context.Context, r *engine.Run, op wire.ClusterModify) (json.RawMessage, error) {
	s := r.State()
	patch, err := ops.MakePatch(s, op)
	if err != nil {
		return nil, err
	}
	if err := roles.CheckParams(s, patch, r.RAPI); err != nil {
		return nil, err
	}

	// The candidates are about to get SSH keys, which autolock protects only in memory. Releases up to
	// 0.8.0 did not change the storage when autolock was turned on without SSH management.
	if s.Lock.On && patch.SSHSetup != nil && *patch.SSHSetup {
		patch.SSHKeyStorage = new(cluster.StorageAgent)
	}

	after := s.Params.Patch(patch)

	// A revocation must neither wait for the nodes nor be refused because of them, so a new key type in the
	// same request is judged after the commit.
	isJudgedFirst := after.SSH().KeySpec() != s.Params.SSH().KeySpec() && !opcode.ParseRequest(r.Body()).IsRevocation()
	if isJudgedFirst {
		if err := checkKeyType(ctx, r, after); err != nil {
			return nil, err
		}
	}

	left := r.NewCheckpoint()
	if after.CandidatePoolSize != s.Params.CandidatePoolSize {
		left.AddStep(roles.StepPool)
		if r.DryRun {
			next := r.SimulateCommand(state.KindParamsChange, state.ParamsChange{Params: patch})
			previewPool(ctx, r, next, cluster.NodeID{})
		}
		if m, ok := roles.StayNotice(s, after.CandidatePoolSize); ok {
			r.ReportMessages(m)
		}
	}

	followSettings(left, s, after)
	r.ReportMessages(slices.Concat(roles.ParamsNotices(s.Params, after), roles.ListReachWarnings(s, after, r.Now()), roles.ListGanetiWarnings(s, after))...)
	result, err := r.CommitCluster(ctx, state.KindParamsChange, left, func(u *state.JobUpdate) any {
		return state.ParamsChange{Params: patch, Job: u}
	})
	if err == nil && !isJudgedFirst {
		reportKeyType(ctx, r, s.Params, after)
	}
	return result, err
}

// renameCluster changes the cluster's name. The cluster's UUID does not change, and everything is bound
// to the UUID rather than to the name.
func renameCluster(ctx context.Context, r *engine.Run, op wire.ClusterRename) (json.RawMessage, error) {
	if op.Name == r.State().Cluster.Name {
		return nil, &roles.PrereqError{Class: roles.WrongInput, Msg: "Neither the name nor the IP address of the cluster has changed"}
	}
	left := r.NewCheckpoint()
	return r.CommitCluster(ctx, state.KindClusterChange, left, func(u *state.JobUpdate) any {
		return state.ClusterChange{Name: &op.Name, Job: u}
	})
}
