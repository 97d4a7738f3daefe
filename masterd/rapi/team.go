package rapi

import (
	"context"
	"net/http"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// teamPath is the path of the whole list of administrators.
const teamPath = "/2/team"

// maxTeamBody has room for the largest keys of all people.
const maxTeamBody = 8 << 20

// maxTeamJobs is how many jobs may wait with a list. Each can be as large as a command.
const maxTeamJobs = 16

// MapConfirmer is a Backend that knows which nodes lack the newest map.
type MapConfirmer interface {
	// ConfirmMap delivers the map to the nodes that have not confirmed it, and returns those that
	// still have not. It fails on a node that is not the master.
	ConfirmMap(ctx context.Context) ([]state.Unreachable, error)
}

// exportTeam answers the list of administrators in the form that applyTeam takes.
func (a *api) exportTeam(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	return ops.ExportTeam(s), nil
}

// applyTeam answers the plan for a list of administrators. It submits a job only if there is
// something to do.
func (a *api) applyTeam(r *http.Request) (any, error) {
	s, err := a.guardWrite(r, ops.ClusterAdminApply.Info)
	if err != nil {
		return nil, err
	}
	if id, err := a.findSubmittedJob(r); id != 0 || err != nil {
		return ops.RecallTeamPlan(s, id), err
	}

	var body wire.TeamApply
	if err := decodeBody(r, &body); err != nil {
		return nil, err
	}
	if len(body.AssumeNodes) > 0 && !hasFlag(r, flagDryRun) {
		return nil, ops.RefuseInput("Only a dry run can assume nodes")
	}

	plan, req, err := ops.PlanTeam(s, body, hasFlag(r, flagForce), a.now())
	if err != nil || req.Version == "" {
		return plan, err
	}

	req.Closing = opcode.Closing{UnmanagedToo: hasFlag(r, flagUnmanagedToo), KillProcesses: hasFlag(r, flagKillProcesses)}
	if err := a.addOpenSubjects(r.Context(), &req); err != nil {
		return nil, err
	}

	waiting, lists := countPeopleJobs(s)
	switch {
	case len(req.Subjects) == 0 && waiting == 0: // a job that waits could change the list, and goes first
		err = a.describeOpen(r.Context(), &plan)
	case lists >= maxTeamJobs:
		err = cluster.Errorf(cluster.CodeBusy, "%d jobs wait with a list of administrators", lists).
			WithHint("wait for them, or cancel some: gnt-job list. gnt-cluster admin remove still works")
	default:
		plan.Job, err = submitJob(a, r, ops.ClusterAdminApply, req)
	}
	return plan, err
}

// countPeopleJobs returns how many jobs have yet to change people, and how many active ones have a list.
func countPeopleJobs(s *state.State) (waiting, lists int) {
	for j := range s.ActiveJobs() {
		if !j.HasCommitted() && j.HasOp(func(op opcode.Request) bool { return opcode.ChangesPeople(op.ID) && !op.DryRun }) {
			waiting++
		}
		if opcode.ID(j.Ops[0]) == opcode.ClusterAdminApply {
			lists++
		}
	}
	return waiting, lists
}

func (a *api) addOpenSubjects(ctx context.Context, req *ops.TeamRequest) error {
	if req.Closing == (opcode.Closing{}) {
		return nil
	}
	list, err := a.readRemaining(ctx, true)
	req.AddOpenSubjects(list)
	return err
}

// describeOpen adds to a plan without a job what earlier changes have left open.
func (a *api) describeOpen(ctx context.Context, plan *wire.TeamPlan) error {
	b, ok := a.b.(MapConfirmer)
	if !ok {
		return cluster.Errorf(cluster.CodeUnavailable, "this daemon cannot tell which nodes have the newest map")
	}
	late, err := b.ConfirmMap(ctx)
	if err != nil {
		return err
	}
	for _, u := range late {
		plan.Unreachable = append(plan.Unreachable, wire.Unreachable(u))
	}
	list, err := a.readRemaining(ctx, true)
	plan.Remaining = list.SelectPeople()
	plan.Findings = append(plan.Remaining.ListFindings().GroupByCause(), a.describeSearch(true).SelectCode(remaining.CodeNotChecked)...)
	return err
}
