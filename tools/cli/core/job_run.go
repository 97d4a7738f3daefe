package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// JobState is the state of a job as far as AwaitJob has received it: the latest values of its fields, and
// its whole log so far.
type JobState struct{ jobresult.Job }

// JobDescriber is a command's callback for a job that has succeeded. It sets the JSON and the result
// message in the Ending, and prints whatever belongs on standard output. It need not report the job's
// findings, because App.End does that.
type JobDescriber func(*jobresult.Ending) error

// RunJob submits a job, waits for it, and prints its result. If the job succeeds but its change is not
// fully in effect, the returned error has the exit code console.ExitPending. If s.Submit is set, RunJob
// only prints the job's ID and does not wait.
func RunJob(ctx context.Context, a *App, s Submission, verb, path string, body any, describe JobDescriber) error {
	var id int64
	if err := a.Client.Call(ctx, verb, s.AddQuery(path), body, &id); err != nil {
		return err
	}
	return FollowJob(ctx, a, s, id, describe)
}

// FollowJob is like RunJob, for a job that has already been submitted.
func FollowJob(ctx context.Context, a *App, s Submission, id int64, describe JobDescriber) error {
	switch {
	case s.Submit && a.AsJSON:
		return a.PrintJSON(struct {
			Job int64 `json:"job"`
		}{id})
	case s.Submit:
		fmt.Fprintf(a.Out, "JobID: %d\n", id)
		return nil
	case s.PrintID:
		fmt.Fprintln(a.Out, id)
	}

	newFollower := NewOwnFollower
	if s.Plain {
		newFollower = NewPlainFollower
	}

	state, err := AwaitJob(ctx, a, id, newFollower(a, id))
	e := jobresult.Ending{Job: state.Job, DryRun: s.DryRun}
	err = cmp.Or(err, state.DecodeError(id))
	if err == nil {
		err = describe(&e)
	}
	if err != nil {
		return a.EndWithError(ctx, e, err)
	}

	findings := e.Job.ListFindings()
	needsClusterSize := findings.LeavesOpen() && len(findings.ListNames(finding.KindNode)) > 1
	if needsClusterSize { // the total is needed for messages such as "on 2 of 5 nodes"
		e.Nodes = countNodes(ctx, a)
	}

	return a.End(ctx, e)
}

// countNodes returns the size of the cluster, or 0 after an error. The request may fail simply because
// the command's job has revoked the user's own access. So an error must not fail the command.
func countNodes(ctx context.Context, a *App) int {
	ctx, cancel := console.WithPatience(ctx, time.Second)
	defer cancel()
	var nodes []struct{}
	if a.Client.Get(ctx, "/2/nodes", &nodes) != nil {
		return 0
	}
	return len(nodes)
}

// AwaitJob waits until a job has finished, and passes each change to f. It uses long polling: each
// request says what the command has already seen, and the master delays its answer until the job
// changes or a timeout passes.
//
// An error means that polling has failed; [JobState.DecodeError] says whether the job itself has failed. A
// command that changes something uses RunJob or FollowJob instead, which also report the parts of the
// change that are not yet in effect.
func AwaitJob(ctx context.Context, a *App, id int64, f JobFollower) (JobState, error) {
	req := wire.WaitRequest{Fields: jobresult.ListFields()}
	state := JobState{jobresult.Job{ID: id}}
	shown := 0 // the number of lines of progress that f has received

	for {
		var reply *wire.WaitReply // stays nil if the job has not changed
		err := a.Client.PollJob(ctx, fmt.Sprintf("/2/jobs/%d/wait", id), req, &reply, f.own)
		if err != nil {
			if f.screen != nil {
				f.screen.ClearStatus()
			}
			return state, explainDetach(a, id, err)
		}
		if reply == nil {
			continue
		}

		if err := state.DecodeFields(reply.JobInfo); err != nil {
			return state, err
		}
		req.PreviousJobInfo = reply.JobInfo

		for _, l := range reply.LogEntries {
			req.PreviousLogSerial = &l.Serial
			state.Log = append(state.Log, l.Text)
			f.Line(l)
		}
		for ; shown < len(state.Progress); shown++ {
			f.Progress(state.Progress[shown])
		}

		if f.Update != nil {
			f.Update(&state)
		}
		if state.IsFinished() {
			return state, nil
		}
	}
}

// explainDetach returns the error for a command that has failed to poll its job. It also tells the user
// that the job continues, except after a "not found" error.
func explainDetach(a *App, id int64, err error) error {
	if cluster.CodeOf(err) == cluster.CodeNotFound {
		return fmt.Errorf("wait for job %d: %w", id, err)
	}
	if errors.As(err, new(*client.StallError)) {
		a.AddAdvice("Job %d may still run later; after the repair, see gnt-job info %d", id, id)
		return err
	}

	a.PrintNote("Job %d continues without this command; see gnt-job info %d", id, id)
	if errors.As(err, new(*client.TunnelError)) {
		// A master has accepted the job, so omit the hint on how to revoke access without a master.
		a.Deniable = nil
		return cluster.Errorf(cluster.CodeUnavailable,
			"The master has accepted job %d, but this command cannot follow it to its end: %v", id, err).
			WithHint("do not repeat the command; run gnt-job watch %d on the master", id)
	}
	if cluster.CodeOf(err) == cluster.CodeNotMaster {
		// Replace err, whose text tells the user to run the command again although the job is already
		// submitted.
		return cluster.Errorf(cluster.CodeNotMaster,
			"This node is no longer a master candidate, so it cannot follow job %d to its end", id).
			WithHint("run gnt-job watch %d on the master; gnt-cluster getmaster prints its name", id)
	}
	return fmt.Errorf("wait for job %d: %w", id, err)
}
