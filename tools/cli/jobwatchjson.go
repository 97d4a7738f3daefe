package cli

import (
	"encoding/json"
	"fmt"
	"time"

	"rolekey/internal/remaining"
	"rolekey/masterd/rapi/wire"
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
}

// followJSON returns a follower that prints each message of a job as an object in a line
// of its own.
func (a *app) followJSON(id int64) follower {
	return follower{
		line:     func(l wire.LogEntry) { a.printLine(watchedLine{id, l.Time.Time().UTC(), l.Text}) },
		progress: func(p wire.Progress) { a.printLine(watchedLine{id, p.Time.UTC(), p.Text}) },
		update: func(j *jobState) {
			if j.isFinished() {
				a.printLine(watchedEnd{id, j.status, append([]wire.Unreachable{}, j.unreachable...), j.err, j.remaining})
			}
		},
	}
}

// printLine prints a value as JSON in one line.
func (a *app) printLine(v any) {
	line, err := json.Marshal(v)
	if err != nil {
		a.printWarning("print JSON: %v", err)
		return
	}
	fmt.Fprintf(a.out, "%s\n", line)
}
