package jobrun

import (
	"encoding/json"
	"errors"
	"fmt"

	"rolekey/cluster"
	"rolekey/internal/finding/legacy"
	"rolekey/tools/internal/cli/core"
)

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
