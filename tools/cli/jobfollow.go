package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/output"
)

// follower holds functions that await calls when a job changes.
type follower struct {
	line     func(wire.LogEntry)
	progress func(wire.Progress)
	update   func(*jobState) // called after the others; may be nil
	own      bool            // this command has submitted it, so it exists
}

// awaitJob waits until a job has finished.
func (a *app) awaitJob(ctx context.Context, id int64, f follower) (jobState, error) {
	req := wire.WaitRequest{Fields: jobFields}
	var state jobState
	shown := 0
	for {
		var reply *wire.WaitReply // nil: there are none yet
		err := a.client.PollJob(ctx, fmt.Sprintf("/2/jobs/%d/wait", id), req, &reply, f.own)
		if cluster.CodeOf(err) == cluster.CodeBadFormat && len(req.Fields) == len(jobFields) {
			req.Fields, req.PreviousJobInfo = jobFields[:len(jobFields)-1], nil
			continue
		}
		if err != nil {
			return state, a.explainDetach(id, err)
		}
		if reply == nil {
			continue
		}
		if err := state.decodeFields(reply.JobInfo); err != nil {
			return state, err
		}
		req.PreviousJobInfo = reply.JobInfo
		for _, l := range reply.LogEntries {
			req.PreviousLogSerial = &l.Serial
			f.line(l)
		}
		for ; shown < len(state.progress); shown++ {
			f.progress(state.progress[shown])
		}
		if f.update != nil {
			f.update(&state)
		}
		if state.isFinished() {
			return state, nil
		}
	}
}

// explainDetach says that a job continues, and why this command cannot follow it.
func (a *app) explainDetach(id int64, err error) error {
	if cluster.CodeOf(err) == cluster.CodeNotFound {
		return fmt.Errorf("wait for job %d: %w", id, err)
	}
	a.printNote("Job %d continues without this command; see gnt-job info %d", id, id)
	if errors.As(err, new(*apiclient.TunnelError)) {
		return cluster.Errorf(cluster.CodeUnavailable, "The master has accepted job %d, but this command cannot follow it to its end: %v", id, err).
			WithHint("do not repeat the command; run gnt-job watch %d on the master", id)
	}
	if cluster.CodeOf(err) == cluster.CodeNotMaster { // its text says to run the command again, which is wrong here
		return cluster.Errorf(cluster.CodeNotMaster, "This node is no longer a master candidate, so it cannot follow job %d to its end", id).
			WithHint("run gnt-job watch %d on the master; gnt-cluster getmaster prints its name", id)
	}
	return fmt.Errorf("wait for job %d: %w", id, err)
}

// newOwnFollower returns a follower that prints the messages of this command's job to standard
// error. Warnings and results are printed once and without a time, also for scripts.
func (a *app) newOwnFollower(id int64) follower {
	a.flushSpread()
	s := output.NewScreen(a.notes)
	f := buildFollower(s, id, func(text string) {
		if s.ClearStatus(); !a.deferSpread(text) {
			s.PrintLine(text)
		}
	})
	f.own = true
	printLogLine, seen := f.line, map[string]bool{}
	f.line = func(l wire.LogEntry) {
		if isProgress(l.Text) {
			printLogLine(l)
		} else if !seen[l.Text] {
			seen[l.Text] = true
			s.ClearStatus()
			a.printWarning("%s", strings.TrimPrefix(l.Text, " - "))
		}
	}
	return f
}

// newFollower returns a follower that prints the messages of a job. On a terminal, the
// progress is a single line, which is updated until the job has finished.
func newFollower(s *output.Screen, id int64) follower { return buildFollower(s, id, s.PrintLine) }

// buildFollower is newFollower with a function that prints the lines of progress that stay.
func buildFollower(s *output.Screen, id int64, printProgress func(string)) follower {
	return follower{
		line: func(l wire.LogEntry) { s.PrintLine(formatLogTime(l.Time) + " " + l.Text) },
		progress: func(p wire.Progress) {
			if !s.IsTerminal() {
				printProgress(localizeSpread(p.Text))
			}
		},
		update: func(j *jobState) {
			text := ""
			if n := len(j.progress); n > 0 {
				text = localizeSpread(j.progress[n-1].Text)
			}
			switch {
			case !j.isFinished() && text == "":
				s.SetStatus(fmt.Sprintf("Job %d: %s", id, j.status))
			case !j.isFinished():
				s.SetStatus(fmt.Sprintf("Job %d: %s: %s", id, j.status, text))
			case s.IsTerminal() && text != "":
				printProgress(text)
			default:
				s.ClearStatus()
			}
		},
	}
}

// formatLogTime formats a time as Ganeti does before a job's messages.
func formatLogTime(t wire.Time) string { return t.Time().Local().Format("Mon Jan _2 15:04:05 2006") }

// lastingMarks begin the lines of a job's log that are not progress: warnings, results, and the
// plan of a dry run.
var lastingMarks = []string{" - WARNING: ", " - RESULT: ", " - INFO: Dry run: ", "warning: "}

// isProgress reports whether a line of a job's log is only a note.
func isProgress(line string) bool {
	return !slices.ContainsFunc(lastingMarks, func(mark string) bool { return strings.HasPrefix(line, mark) })
}
