package jobend

import (
	"encoding/json"
	"fmt"

	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
)

// Job is what a command knows of a job.
//
// Its fields overlap, because the master also serves commands of older releases. A node that has not
// confirmed a change appears in Progress, Unreachable and Findings, and older masters lack
// Findings, or Remaining as well. Use [Job.ListFindings], which reconciles the fields, to
// learn what is open. The status "success" does not mean that nothing is.
type Job struct {
	ID          int64
	Status      string
	Result      []json.RawMessage // one for each opcode
	Progress    []wire.Progress
	Unreachable []wire.Unreachable // nodes that have not confirmed the change, even if they answer
	Err         *string
	Remaining   remaining.List // nil: the master's release does not record it
	Findings    finding.List   // nil: the job stores none; see ListFindings
	Log         []string

	// OnlyServices is set by a command whose job changes grants but no map. The text then does not
	// say how long a node trusts the old map.
	OnlyServices bool
}

// ListFields returns the fields of the remote API that fill a Job, for each release of the master,
// the newest first. A master refuses a field that it does not know.
func ListFields() [][]string {
	all := []string{"status", "opresult", "progress", "unreachable", "error", "remaining", "findings"}
	return [][]string{all, all[:6], all[:5]}
}

// DecodeFields replaces all but the ID and the log by the values of one list of ListFields.
func (j *Job) DecodeFields(values []json.RawMessage) error {
	*j = Job{ID: j.ID, Log: j.Log}
	into := []any{&j.Status, &j.Result, &j.Progress, &j.Unreachable, &j.Err, &j.Remaining, &j.Findings}
	lists := ListFields()
	oldest := lists[len(lists)-1]
	if len(values) > len(into) || len(values) < len(oldest) {
		return fmt.Errorf("read job: %d fields, want %d", len(values), len(into))
	}
	for i, value := range values {
		if err := json.Unmarshal(value, into[i]); err != nil {
			return fmt.Errorf("read job: %w", err)
		}
	}
	return nil
}

// ConvertJob returns a job that was fetched as a whole.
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

// SelectResults returns the values of one kind in the results. Results that are no lists of pairs
// have none.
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

// ListIncomplete returns the nodes on which a part of the job is not done, besides those that are
// unreachable.
func (j *Job) ListIncomplete() []string { return j.SelectResults(opcode.ResultIncomplete) }

// ListWaiting describes the rotations of authorities that the job has left unfinished.
func (j *Job) ListWaiting() []string { return j.SelectResults(opcode.ResultRotationWaits) }

// DecodeChanges decodes Ganeti's list of changed settings.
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
