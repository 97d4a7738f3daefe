package ui

import (
	"encoding/json"
	"fmt"
	"strings"

	"rolekey/internal/safetext"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
)

// lastVerify returns the result of the last verification that came to an end.
func lastVerify(s *state.State) *Verify {
	var last *state.Job
	for _, j := range s.Jobs {
		if len(j.Summary) == 1 && j.Summary[0] == opcode.Summary(opcode.ClusterVerify, "") && j.Status == state.JobSuccess && (last == nil || j.ID > last.ID) {
			last = j
		}
	}
	if last == nil {
		return nil
	}
	out := &Verify{Job: last.ID, Time: last.End, Findings: []Problem{}}
	if len(last.OpResult) == 0 || json.Unmarshal(last.OpResult[0], &out.OK) != nil {
		out.OK = false
	}
	for _, op := range last.Log {
		out.read(op)
	}
	if out.Summary == "" {
		out.Summary = fmt.Sprintf("see gnt-job info %d", last.ID)
	}
	return out
}

// describe returns the problem that a verification with errors is.
func (v *Verify) describe() Problem {
	return Problem{LevelError, "The last verify found " + v.Summary, v.Worst, v.Remedy}
}

// The lines of a report that the page shows.
const (
	findingMark = "  - "
	summaryMark = "* Summary"
	worstMark   = "  Worst: "
	remedyMark  = "  What to do: "
)

// read takes the findings and the summary from the report of verify.
func (v *Verify) read(report []state.LogEntry) {
	summary := false
	for _, e := range report {
		text := safetext.Line(e.Text)
		remedy, isRemedy := strings.CutPrefix(text, verify.RemedyMark)
		switch {
		case text == summaryMark:
			summary = true
		case summary && strings.HasPrefix(text, remedyMark):
			v.Remedy = strings.TrimPrefix(text, remedyMark)
		case summary && strings.HasPrefix(text, worstMark):
			v.Worst = strings.TrimPrefix(text, worstMark)
		case summary && v.Summary == "":
			v.Summary = strings.TrimSpace(text)
		case isRemedy && v.More == 0 && len(v.Findings) > 0:
			v.Findings[len(v.Findings)-1].Remedy = remedy
		default:
			v.find(text)
		}
	}
}

// find adds a line if it is a finding. Lines with codes have the form
// "  - ERROR:CODE:node:NAME:text", others "  - ERROR: node NAME: text".
func (v *Verify) find(line string) {
	severity, text, ok := strings.Cut(strings.TrimPrefix(line, findingMark), ":")
	level, known := map[string]Level{"ERROR": LevelError, "WARNING": LevelWarning}[severity]
	if !ok || !known || !strings.HasPrefix(line, findingMark) {
		return
	}
	if len(v.Findings) == mostFindings {
		v.More++
		return
	}
	if !strings.HasPrefix(text, " ") {
		if f := strings.SplitN(text, ":", 4); len(f) == 4 {
			text = strings.TrimSuffix(f[1]+" "+f[2], " None") + ": " + f[3]
		}
	}
	v.Findings = append(v.Findings, Problem{Level: level, Text: strings.TrimSpace(text)})
}
