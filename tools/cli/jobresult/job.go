package jobresult

import (
	"encoding/json"
	"fmt"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
)

// Job holds the information that a command has received from the master about a job.
//
// Its fields overlap. For example, a node that has not confirmed a change appears in Progress,
// Unreachable and Findings. Some stored jobs have no Findings. To learn what is unfinished, use
// [Job.ListFindings], which reconciles the fields. Work can be unfinished even if Status is "success".
type Job struct {
	ID          int64
	Status      string
	Result      []json.RawMessage // one result for each operation (opcode) of the job
	Progress    []wire.Progress
	Unreachable []wire.Unreachable // nodes that have not confirmed the change, even if they answer
	Err         *string
	Remaining   remaining.List // revoked access that may still work
	Findings    finding.List   // nil if the master stored no findings; use ListFindings
	Log         []string

	// OnlyServices is set by a command whose job changes the grants of services but not the candidate
	// map. The output then omits how long an unreachable node keeps trusting its old map.
	OnlyServices bool
}

// ListFields returns the names of the job fields to request from the remote API in order to fill a Job.
func ListFields() []string {
	return []string{"status", "opresult", "progress", "unreachable", "error", "remaining", "findings"}
}

// DecodeFields fills j from values, which is the master's answer to the fields from ListFields.
// It keeps j.ID and j.Log, and resets all other fields first.
func (j *Job) DecodeFields(values []json.RawMessage) error {
	*j = Job{ID: j.ID, Log: j.Log}
	into := []any{&j.Status, &j.Result, &j.Progress, &j.Unreachable, &j.Err, &j.Remaining, &j.Findings}

	if len(values) != len(into) {
		return fmt.Errorf("read job: %d fields, want %d", len(values), len(into))
	}

	for i, value := range values {
		if err := json.Unmarshal(value, into[i]); err != nil {
			return fmt.Errorf("read job: %w", err)
		}
	}
	return nil
}

// ConvertJob converts the remote API's full representation of a job to a Job.
func ConvertJob(w wire.Job) Job {
	j := Job{
		ID:          w.ID,
		Status:      w.Status,
		Result:      w.OpResult,
		Progress:    w.Progress,
		Unreachable: w.Unreachable,
		Err:         w.Error,
		Remaining:   w.Remaining,
		Findings:    w.Findings,
	}

	for _, op := range w.OpLog {
		for _, l := range op {
			j.Log = append(j.Log, l.Text)
		}
	}
	return j
}

// IsFinished reports whether the job has ended, with or without success.
func (j *Job) IsFinished() bool {
	return j.Status == "success" || j.Status == "error" || j.Status == "canceled"
}

// ReadVerifyResult returns the result of a job of "gnt-cluster verify", which has the status "success"
// whatever it finds. hasErrors is true if the job found errors that it has neither repaired nor been told
// to ignore. isVerify is false for other jobs: no other operation has a boolean result.
func (j *Job) ReadVerifyResult() (hasErrors, isVerify bool) {
	if len(j.Result) != 1 {
		return false, false
	}
	result := string(j.Result[0])
	return result == "false", result == "false" || result == "true"
}

// SelectResults reads each element of j.Result as a list of [kind, value] pairs, and returns the values
// of the given kind. Results of any other shape are ignored.
func (j *Job) SelectResults(kind string) (values []string) {
	for _, result := range j.Result {
		var pairs [][2]string
		if json.Unmarshal(result, &pairs) != nil {
			continue
		}
		for _, p := range pairs {
			if p[0] == kind {
				values = append(values, p[1])
			}
		}
	}
	return values
}

// ListIncomplete returns the places where part of the job's work is not done. Most values are node
// names; see textform.ParseIncomplete for the other kinds. Unreachable nodes are listed separately, in
// j.Unreachable.
func (j *Job) ListIncomplete() []string { return j.SelectResults(opcode.ResultIncomplete) }

// ListWaiting returns a description of each CA rotation that the job has left unfinished.
func (j *Job) ListWaiting() []string { return j.SelectResults(opcode.ResultRotationWaits) }

// DecodeChanges decodes the job's first result as a list of changed settings, which are [name, new
// value] pairs as in Ganeti.
func (j *Job) DecodeChanges() ([][2]string, error) {
	list := [][2]string{}
	if len(j.Result) == 0 {
		return list, nil
	}
	if err := json.Unmarshal(j.Result[0], &list); err != nil {
		return nil, fmt.Errorf("read the result of job %d: %w", j.ID, err)
	}
	return list, nil
}
