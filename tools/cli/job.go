package cli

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
)

// jobState holds the fields of a job that commands need.
type jobState struct {
	status      string
	result      []json.RawMessage // of the opcodes
	progress    []wire.Progress
	unreachable []wire.Unreachable
	err         *string
	remaining   remaining.List // nil: the master's release does not record it
}

// jobFields are the names of these fields in RAPI. Releases up to 0.2.0 refuse the last one.
var jobFields = []string{"status", "opresult", "progress", "unreachable", "error", "remaining"}

func (j *jobState) decodeFields(info []json.RawMessage) error {
	*j = jobState{}
	into := []any{&j.status, &j.result, &j.progress, &j.unreachable, &j.err, &j.remaining}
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

func (j *jobState) isFinished() bool {
	return j.status == "success" || j.status == "error" || j.status == "canceled"
}

// submission holds the flags of commands that submit a job.
type submission struct {
	submit  bool // submit the job and do not wait
	printID bool
	dryRun  bool // only check and print what would change

	noRotate    bool // keep the shared SSH key although a node loses its role
	ignoreHooks bool
}

func (s *submission) addFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&s.submit, "submit", false, "print the job's id, and do not wait for the job")
	cmd.Flags().BoolVar(&s.printID, "print-jobid", false, "print the job's id first")
	cmd.Flags().BoolVar(&s.dryRun, "dry-run", false, "check everything and say what would be done, but change nothing")
}

// addRotateFlag adds --no-rotate and --ignore-hooks to a command that can take a role away.
func (s *submission) addRotateFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&s.noRotate, "no-rotate", false, "keep the SSH key that all candidates share, although this node knows it")
	s.addHooksFlag(cmd)
}

// chooseWording returns was, or would for a dry run.
func (s submission) chooseWording(was, would string) string {
	if s.dryRun {
		return would
	}
	return was
}

// runJob submits a job and waits until it succeeds. Some nodes may not have confirmed the
// change yet; see reportPending. ok is false if the job was only submitted.
func (a *app) runJob(ctx context.Context, s submission, verb, path string, body any) (id int64, state jobState, ok bool, err error) {
	if err = a.client.Call(ctx, verb, s.addQuery(path), body, &id); err != nil {
		return 0, state, false, err
	}
	state, ok, err = a.followJob(ctx, s, id)
	return id, state, ok, err
}

// addQuery adds the flags that are parameters of the request to its path.
func (s submission) addQuery(path string) string {
	if s.dryRun {
		path = appendQuery(path, "dry-run=1")
	}
	if s.noRotate {
		path = appendQuery(path, "no-rotate=1")
	}
	if s.ignoreHooks {
		path = appendQuery(path, "ignore-hooks=1")
	}
	return path
}

// followJob is the part of runJob that follows the submission.
func (a *app) followJob(ctx context.Context, s submission, id int64) (state jobState, ok bool, err error) {
	switch {
	case s.submit && a.asJSON:
		return state, false, a.printJSON(struct {
			Job int64 `json:"job"`
		}{id})
	case s.submit:
		fmt.Fprintf(a.out, "JobID: %d\n", id)
		return state, false, nil
	case s.printID:
		fmt.Fprintln(a.out, id)
	}
	if state, err = a.awaitJob(ctx, id, a.newOwnFollower(id)); err != nil {
		return state, false, err
	}
	a.warnOfRemaining(state.remaining.OmitReason(remaining.KnownRoot), s.dryRun) // the job's log has these
	err = state.decodeError(id)
	return state, err == nil, err
}

// appendQuery adds a query parameter to a path that may already have some.
func appendQuery(path, param string) string {
	if strings.Contains(path, "?") {
		return path + "&" + param
	}
	return path + "?" + param
}

// decodeChanges decodes Ganeti's list of changed settings.
func (j *jobState) decodeChanges(id int64) ([][2]string, error) {
	list := [][2]string{}
	if len(j.result) == 0 {
		return list, nil
	}
	if err := json.Unmarshal(j.result[0], &list); err != nil {
		return nil, fmt.Errorf("read the result of job %d: %w", id, err)
	}
	return list, nil
}

// decodeError returns why the job did not succeed, or nil.
func (j *jobState) decodeError(id int64) error {
	switch j.status {
	case "success":
		return nil
	case "canceled":
		return &exitError{ExitFailed, fmt.Sprintf("Job %d has been canceled", id)}
	}
	text := fmt.Sprintf("Job %d has failed", id)
	if j.err != nil {
		text = *j.err
	}
	for _, r := range j.result {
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
		return &prereqError{class: fmt.Sprint(args[1]), text: msg, hint: hint}
	}
	if kind == "HooksAbort" {
		return hooksError(text)
	}
	if kind == "OpPrereqError" || kind == "OpExecError" {
		return cluster.Errorf(cluster.CodeInternal, "%s", msg).WithHint("%s", hint)
	}
	return nil
}
