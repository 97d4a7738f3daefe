package jobrun

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
)

// State holds the fields of a job that commands need.
type State struct {
	Status      string
	Result      []json.RawMessage // of the opcodes
	progress    []wire.Progress
	Unreachable []wire.Unreachable
	Err         *string
	Remaining   remaining.List // nil: the master's release does not record it
}

// jobFields are the names of these fields in RAPI. Releases up to 0.2.0 refuse the last one.
var jobFields = []string{"status", "opresult", "progress", "unreachable", "error", "remaining"}

func (j *State) decodeFields(info []json.RawMessage) error {
	*j = State{}
	into := []any{&j.Status, &j.Result, &j.progress, &j.Unreachable, &j.Err, &j.Remaining}
	if len(info) != len(into) && len(info) != len(into)-1 {
		return fmt.Errorf("read job: %d fields, want %d", len(info), len(into))
	}
	for i, field := range info {
		if err := json.Unmarshal(field, into[i]); err != nil {
			return fmt.Errorf("read job: %w", err)
		}
	}
	return nil
}

// IsFinished reports whether the job has ended.
func (j *State) IsFinished() bool {
	return j.Status == "success" || j.Status == "error" || j.Status == "canceled"
}

// Submission holds the flags of commands that submit a job.
type Submission struct {
	Submit  bool // submit the job and do not wait
	PrintID bool
	DryRun  bool // only check and print what would change

	NoRotate    bool // keep the shared SSH key although a node loses its role
	IgnoreHooks bool
}

// AddFlags adds the flags to a command.
func (s *Submission) AddFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&s.Submit, "submit", false, "print the job's id, and do not wait for the job")
	cmd.Flags().BoolVar(&s.PrintID, "print-jobid", false, "print the job's id first")
	cmd.Flags().BoolVar(&s.DryRun, "dry-run", false, "check everything and say what would be done, but change nothing")
}

// AddRotateFlag adds --no-rotate and --ignore-hooks to a command that can take a role away.
func (s *Submission) AddRotateFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&s.NoRotate, "no-rotate", false, "keep the SSH key that all candidates share, although this node knows it")
	s.AddHooksFlag(cmd)
}

// ChooseWording returns was, or would for a dry run.
func (s Submission) ChooseWording(was, would string) string {
	if s.DryRun {
		return would
	}
	return was
}

// RunJob submits a job and waits until it succeeds. Some nodes may not have confirmed the
// change yet; see ReportPending. ok is false if the job was only submitted.
func RunJob(ctx context.Context, a *core.App, s Submission, verb, path string, body any) (id int64, state State, ok bool, err error) {
	if err = a.Client.Call(ctx, verb, s.AddQuery(path), body, &id); err != nil {
		return 0, state, false, err
	}
	state, ok, err = FollowJob(ctx, a, s, id)
	return id, state, ok, err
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
func FollowJob(ctx context.Context, a *core.App, s Submission, id int64) (state State, ok bool, err error) {
	switch {
	case s.Submit && a.AsJSON:
		return state, false, a.PrintJSON(struct {
			Job int64 `json:"job"`
		}{id})
	case s.Submit:
		fmt.Fprintf(a.Out, "JobID: %d\n", id)
		return state, false, nil
	case s.PrintID:
		fmt.Fprintln(a.Out, id)
	}
	if state, err = AwaitJob(ctx, a, id, NewOwnFollower(a, id)); err != nil {
		return state, false, err
	}
	WarnOfRemaining(a, state.Remaining.OmitReason(remaining.KnownRoot), s.DryRun) // the job's log has these
	err = state.DecodeError(id)
	return state, err == nil, err
}

// AppendQuery adds a query parameter to a path that may already have some.
func AppendQuery(path, param string) string {
	if strings.Contains(path, "?") {
		return path + "&" + param
	}
	return path + "?" + param
}

// DecodeChanges decodes Ganeti's list of changed settings.
func (j *State) DecodeChanges(id int64) ([][2]string, error) {
	list := [][2]string{}
	if len(j.Result) == 0 {
		return list, nil
	}
	if err := json.Unmarshal(j.Result[0], &list); err != nil {
		return nil, fmt.Errorf("read the result of job %d: %w", id, err)
	}
	return list, nil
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
	hint, more := strings.CutPrefix(text, msg)
	if !more {
		hint = ""
	}
	hint = strings.TrimPrefix(strings.TrimSpace(hint), "hint: ")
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

// RotationHelp ends the help of each command that can take the candidate role away.
const RotationHelp = `

A former candidate knows the keys of the authorities for services, so the master replaces
their roots. The command does not wait for that. It names each authority, the services
that the rotation waits for, and the command that continues it; so does gnt-cluster grants
status. An authority with clients outside the cluster needs renew = "manual".`
