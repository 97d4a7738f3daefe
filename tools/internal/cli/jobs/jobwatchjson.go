package jobs

import (
	"encoding/json"
	"fmt"
	"time"

	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/jobrun"
)

// watchedLine is a line of gnt-job watch --json: a message, or a step of the progress.
type watchedLine struct {
	Job  int64     `json:"job"`
	Time time.Time `json:"time"`
	Text string    `json:"text"`
}

// watchedEnd is the last line about a job.
type watchedEnd struct {
	Job         int64              `json:"job"`
	Status      string             `json:"status"`
	Unreachable []wire.Unreachable `json:"unreachable"` // nodes that have not confirmed the change
	Error       *string            `json:"error"`
	Remaining   remaining.List     `json:"remaining"`
	Findings    finding.List       `json:"findings"`
}

// followJSON returns a follower that prints each message of a job as an object in a line
// of its own.
func followJSON(a *core.App, id int64) jobrun.Follower {
	return jobrun.Follower{
		Line:     func(l wire.LogEntry) { printLine(a, watchedLine{id, l.Time.Time().UTC(), l.Text}) },
		Progress: func(p wire.Progress) { printLine(a, watchedLine{id, p.Time.UTC(), p.Text}) },
		Update: func(j *jobrun.State) {
			if j.IsFinished() {
				printLine(a, watchedEnd{id, j.Status, append([]wire.Unreachable{}, j.Unreachable...), j.Err, j.Remaining, j.ListFindings()})
			}
		},
	}
}

// printLine prints a value as JSON in one line.
func printLine(a *core.App, v any) {
	line, err := json.Marshal(v)
	if err != nil {
		a.PrintWarning("print JSON: %v", err)
		return
	}
	fmt.Fprintf(a.Out, "%s\n", line)
}
