package jobrun

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/finding/legacy"
	"rolekey/internal/slack"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/jobend"
)

// State is a job that a command follows.
type State struct{ jobend.Job }

// Submission holds the flags of commands that submit a job.
type Submission struct {
	Submit  bool // submit the job and do not wait
	PrintID bool
	DryRun  bool // only check and print what would change
	Plain   bool // the job's log is the command's result: see NewPlainFollower

	NoRotate    bool // keep the shared SSH key although a node loses its role
	IgnoreHooks bool
}

// AddFlags adds the flags to a command.
func (s *Submission) AddFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&s.Submit, "submit", false, "print the job ID and return without waiting")
	cmd.Flags().BoolVar(&s.PrintID, "print-jobid", false, "print the job ID before waiting for the job")
	cmd.Flags().BoolVar(&s.DryRun, "dry-run", false, "run the checks and show what would be done, but change nothing")
}

// AddRotateFlag adds --no-rotate and --ignore-hooks to a command that can take a role away.
func (s *Submission) AddRotateFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&s.NoRotate, "no-rotate", false, "do not replace the candidates' shared SSH key, although the node that loses its role knows it")
	s.AddHooksFlag(cmd)
}

// ChooseWording returns was, or would for a dry run.
func (s Submission) ChooseWording(was, would string) string {
	if s.DryRun {
		return would
	}
	return was
}

// Describer adds a command's JSON and result to the ending of a job that has succeeded, and prints
// what belongs on standard output. The ending has the job, and so all that it leaves open.
type Describer func(*jobend.Ending) error

// RunJob submits a job, waits for it, and ends the command.
func RunJob(ctx context.Context, a *core.App, s Submission, verb, path string, body any, describe Describer) error {
	var id int64
	if err := a.Client.Call(ctx, verb, s.AddQuery(path), body, &id); err != nil {
		return err
	}
	return FollowJob(ctx, a, s, id, describe)
}

// AddQuery adds the flags that are parameters of the request to its path.
func (s Submission) AddQuery(path string) string {
	if s.DryRun {
		path = AppendQuery(path, "dry-run=1")
	}
	if s.NoRotate {
		path = AppendQuery(path, "no-rotate=1")
	}
	if s.IgnoreHooks {
		path = AppendQuery(path, "ignore-hooks=1")
	}
	return path
}

// FollowJob is the part of RunJob that follows the submission.
func FollowJob(ctx context.Context, a *core.App, s Submission, id int64, describe Describer) error {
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
	e := jobend.Ending{Job: state.Job, DryRun: s.DryRun}
	if err = cmp.Or(err, state.DecodeError(id)); err == nil {
		err = describe(&e)
	}
	if err != nil {
		return a.EndWithError(ctx, e, err)
	}
	if list := e.Job.ListFindings(); list.LeavesOpen() && len(list.ListNames(finding.KindNode)) > 1 {
		e.Nodes = countNodes(ctx, a)
	}
	return a.End(ctx, e)
}

// countNodes returns the size of the cluster, or 0. The job may have taken the caller's own access away.
func countNodes(ctx context.Context, a *core.App) int {
	ctx, cancel := slack.WithTimeout(ctx, time.Second)
	defer cancel()
	var nodes []struct{}
	if a.Client.Get(ctx, "/2/nodes", &nodes) != nil {
		return 0
	}
	return len(nodes)
}

// AppendQuery adds a query parameter to a path that may already have some.
func AppendQuery(path, param string) string {
	if strings.Contains(path, "?") {
		return path + "&" + param
	}
	return path + "?" + param
}

// DecodeError returns why the job did not succeed, or nil.
func (j *State) DecodeError(id int64) error {
	switch j.Status {
	case "success":
		return nil
	case "canceled":
		return &core.ExitError{Code: core.ExitFailed, Text: fmt.Sprintf("Job %d has been canceled", id)}
	}
	text := fmt.Sprintf("Job %d has failed", id)
	if j.Err != nil {
		text = *j.Err
	}
	for _, r := range j.Result {
		if e := decodeFailure(r, text); e != nil {
			return e
		}
	}
	return errors.New(text)
}

// decodeFailure decodes Ganeti's form of an error in a result: ["OpPrereqError", ["text",
// "class"]]. text is the job's own error, which may contain more.
func decodeFailure(result json.RawMessage, text string) error {
	var parts []json.RawMessage
	var kind string
	var args []any
	if json.Unmarshal(result, &parts) != nil || len(parts) != 2 ||
		json.Unmarshal(parts[0], &kind) != nil || json.Unmarshal(parts[1], &args) != nil || len(args) == 0 {
		return nil
	}
	msg := fmt.Sprint(args[0])
	hint := legacy.ParseJobHint(text, msg)
	if kind == "OpPrereqError" && len(args) == 2 {
		return &core.PrereqError{Class: fmt.Sprint(args[1]), Text: msg, Hint: hint}
	}
	if kind == "HooksAbort" {
		return core.HooksError(text)
	}
	if kind == "OpPrereqError" || kind == "OpExecError" {
		return cluster.Errorf(cluster.CodeInternal, "%s", msg).WithHint("%s", hint)
	}
	return nil
}
