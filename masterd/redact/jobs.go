package redact

import (
	"encoding/json"
	"slices"

	"rolekey/internal/report/textform"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

var adminOp = json.RawMessage(`{"OP_ID":"` + opcode.ClusterAdmin + `"}`)

// nodeResults lists the result keys that may be shown for a job that changes a person's access, because
// their values identify only nodes.
var nodeResults = []string{opcode.ResultIncomplete, opcode.ResultNotLocked}

// HideInHead returns a redacted summary of job j for use in job listings. The summary includes no logs
// and no results.
func (f Filter) HideInHead(j *state.Job) *state.Job {
	out := &state.Job{
		ID:        j.ID,
		Status:    j.Status,
		Ops:       j.Ops,
		Summary:   j.Summary,
		OpStatus:  j.OpStatus,
		Received:  j.Received,
		Start:     j.Start,
		End:       j.End,
		Actor:     j.Actor,
		RequestID: j.RequestID,
		Error:     f.HideInLine(j.Error),
	}

	if changesPerson(j) {
		out.Ops = slices.Repeat([]json.RawMessage{adminOp}, len(j.Ops))
		out.Summary = slices.Repeat([]string{opcode.Summary(opcode.ClusterAdmin, "")}, len(j.Ops))
		if j.Error != "" {
			out.Error = Hidden
		}
	}
	return out
}

// HideInJob returns a copy of j with the information about people removed. Fields are copied
// explicitly, so any field that is not handled here stays hidden.
func (f Filter) HideInJob(j *state.Job) *state.Job {
	f = f.addPeople(j.Findings)
	out := f.HideInHead(j)
	if j.FindingsFinal {
		out.Findings = f.hideInJobFindings(j)
		out.FindingsFinal = true
	}

	out.LogSerial = j.LogSerial
	out.Remaining = j.ListRemaining().HidePeople()
	out.OpResult, out.Unreachable = slices.Clone(j.OpResult), slices.Clone(j.Unreachable)
	out.Log = make([][]state.LogEntry, len(j.Log))

	for i, result := range j.OpResult {
		if j.OpStatus[i] == state.JobError && out.Error != j.Error {
			out.OpResult[i] = encode([]any{"OpExecError", []string{Hidden}})
		} else if changesPerson(j) {
			out.OpResult[i] = keepNodeResults(result)
		} else {
			out.OpResult[i] = hideIncompletePeople(result)
		}
	}

	for i, u := range out.Unreachable {
		out.Unreachable[i].Answer = f.HideInLine(u.Answer)
		if changesPerson(j) {
			out.Unreachable[i].SSHUntil = nil // this time could reveal when the person's access expires (--until)
		}
	}

	if !changesPerson(j) {
		f.copyLines(out, j)
	}
	return out
}

func (f Filter) copyLines(to, from *state.Job) {
	for i, log := range from.Log {
		for _, e := range log {
			e.Text = f.HideInLine(e.Text)
			to.Log[i] = append(to.Log[i], e)
		}
	}
	for _, p := range from.Progress {
		to.Progress = append(to.Progress, state.Progress{Time: p.Time, Text: f.HideInLine(p.Text)})
	}
}

func changesPerson(j *state.Job) bool {
	return slices.ContainsFunc(j.Ops, func(op json.RawMessage) bool { return opcode.ChangesPeople(opcode.ID(op)) })
}

func keepNodeResults(result json.RawMessage) json.RawMessage {
	var pairs [][2]string
	if json.Unmarshal(result, &pairs) != nil {
		pairs = nil
	}
	return encode(slices.DeleteFunc(pairs, func(p [2]string) bool { return !slices.Contains(nodeResults, p[0]) }))
}

// hideIncompletePeople redacts the people that a key renewal's result lists as possibly knowing the new
// keys. It leaves one placeholder entry, so that the result is still marked as incomplete.
func hideIncompletePeople(result json.RawMessage) json.RawMessage {
	isPerson := func(p [2]string) bool {
		return p[0] == opcode.ResultIncomplete && textform.IsIncompletePerson(p[1])
	}
	var pairs [][2]string
	if json.Unmarshal(result, &pairs) != nil || !slices.ContainsFunc(pairs, isPerson) {
		return result
	}
	return encode(append(slices.DeleteFunc(pairs, isPerson), [2]string{opcode.ResultIncomplete, textform.FormatIncompletePerson(Hidden)}))
}

func encode[T any](texts T) json.RawMessage {
	b, _ := json.Marshal(texts) // marshaling lists of strings cannot fail
	return b
}
