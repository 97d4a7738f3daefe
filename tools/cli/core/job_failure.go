package core

import (
	"encoding/json"
	"errors"
	"fmt"

	"rolekey/cluster"
	"rolekey/internal/report/textform"
	"rolekey/tools/console"
)

// DecodeError returns why the job did not succeed, or nil.
func (j *JobState) DecodeError(id int64) error {
	switch j.Status {
	case "success":
		return nil
	case "canceled":
		return &console.ExitError{Code: console.ExitFailed, Text: fmt.Sprintf("Job %d has been canceled", id)}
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

// decodeFailure converts the result of a job's failed operation to an error. It returns nil if the
// result is not an error of a known kind. The result is in Ganeti's format, which has no field for a
// hint. So the hint is parsed from the job's error text (the parameter text), where the hint
// follows the message.
func decodeFailure(result json.RawMessage, text string) error {
	kind, args := decodeException(result)
	if len(args) == 0 {
		return nil
	}

	msg := fmt.Sprint(args[0])
	hint := textform.ParseJobHint(text, msg)
	if kind == "OpPrereqError" && len(args) == 2 {
		return &PrereqError{Class: fmt.Sprint(args[1]), Text: msg, Hint: hint}
	}
	if kind == "HooksAbort" {
		return HooksError(text)
	}
	if kind == "OpPrereqError" || kind == "OpExecError" {
		return cluster.Errorf(cluster.CodeInternal, "%s", msg).WithHint("%s", hint)
	}
	return nil
}

// decodeException decodes Ganeti's form of an error, such as ["OpPrereqError", ["text", "class"]].
// It returns zero values if result has another form.
func decodeException(result json.RawMessage) (kind string, args []any) {
	var parts []json.RawMessage
	isPair := json.Unmarshal(result, &parts) == nil && len(parts) == 2
	isException := isPair && json.Unmarshal(parts[0], &kind) == nil && json.Unmarshal(parts[1], &args) == nil
	if !isException {
		return "", nil
	}
	return kind, args
}
