package jobrun

import (
	"context"
	"errors"
	"fmt"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/jobend"
	"rolekey/tools/internal/output"
)

// Follower holds functions that await calls when a job changes.
type Follower struct {
	Line     func(wire.LogEntry)
	Progress func(wire.Progress)
	Update   func(*State)   // called after the others; may be nil
	own      bool           // this command has submitted it, so it exists
	screen   *output.Screen // has the status line; may be nil
}

// AwaitJob waits until a job has finished. A command that changes something uses RunJob or
// FollowJob, which also report what the job leaves open.
func AwaitJob(ctx context.Context, a *core.App, id int64, f Follower) (State, error) {
	fields := jobend.ListFields()
	req := wire.WaitRequest{Fields: fields[0]}
	state := State{jobend.Job{ID: id}}
	shown := 0
	for {
		var reply *wire.WaitReply // nil: there are none yet
		err := a.Client.PollJob(ctx, fmt.Sprintf("/2/jobs/%d/wait", id), req, &reply, f.own)
		if cluster.CodeOf(err) == cluster.CodeBadFormat && len(fields) > 1 {
			fields = fields[1:]
			req.Fields, req.PreviousJobInfo = fields[0], nil
			continue
		}
		if err != nil {
			if f.screen != nil {
				f.screen.ClearStatus()
			}
			return state, explainDetach(a, id, err)
		}
		if reply == nil {
			continue
		}
		if err := state.DecodeFields(reply.JobInfo); err != nil {
			return state, err
		}
		req.PreviousJobInfo = reply.JobInfo
		for _, l := range reply.LogEntries {
			req.PreviousLogSerial, state.Log = &l.Serial, append(state.Log, l.Text)
			f.Line(l)
		}
		for ; shown < len(state.Progress); shown++ {
			f.Progress(state.Progress[shown])
		}
		if f.Update != nil {
			f.Update(&state)
		}
		if state.IsFinished() {
			return state, nil
		}
	}
}

// explainDetach says that a job continues, and why this command cannot follow it.
func explainDetach(a *core.App, id int64, err error) error {
	if cluster.CodeOf(err) == cluster.CodeNotFound {
		return fmt.Errorf("wait for job %d: %w", id, err)
	}
	a.PrintNote("Job %d continues without this command; see gnt-job info %d", id, id)
	if errors.As(err, new(*apiclient.TunnelError)) {
		a.Deniable = nil // there is a master
		return cluster.Errorf(cluster.CodeUnavailable, "The master has accepted job %d, but this command cannot follow it to its end: %v", id, err).
			WithHint("do not repeat the command; run gnt-job watch %d on the master", id)
	}
	if cluster.CodeOf(err) == cluster.CodeNotMaster { // its text says to run the command again, which is wrong here
		return cluster.Errorf(cluster.CodeNotMaster, "This node is no longer a master candidate, so it cannot follow job %d to its end", id).
			WithHint("run gnt-job watch %d on the master; gnt-cluster getmaster prints its name", id)
	}
	return fmt.Errorf("wait for job %d: %w", id, err)
}

// NewOwnFollower returns a follower that prints the progress of this command's job as notes. It
// leaves warnings and results to App.End or App.EndWithError, one of which must follow.
func NewOwnFollower(a *core.App, id int64) Follower {
	s := output.NewScreen(a.Notes)
	f := buildFollower(s, id, func(text string) {
		if s.ClearStatus(); !jobend.IsKeptForEnd(text) {
			s.PrintLine(text)
		}
	})
	f.own = true
	printLogLine := f.Line
	f.Line = func(l wire.LogEntry) {
		if !jobend.IsKeptForEnd(l.Text) {
			printLogLine(l)
		}
	}
	return f
}

// NewFollower returns a follower that prints the messages of a job. On a terminal, the
// progress is a single line, which is updated until the job has finished.
func NewFollower(s *output.Screen, id int64) Follower { return buildFollower(s, id, s.PrintLine) }

// buildFollower is NewFollower with a function that prints the lines of progress that stay.
func buildFollower(s *output.Screen, id int64, printProgress func(string)) Follower {
	return Follower{
		screen: s,
		Line:   func(l wire.LogEntry) { s.PrintLine(FormatLogTime(l.Time) + " " + l.Text) },
		Progress: func(p wire.Progress) {
			if !s.IsTerminal() {
				printProgress(jobend.LocalizeTimes(p.Text))
			}
		},
		Update: func(j *State) {
			text := ""
			if n := len(j.Progress); n > 0 {
				text = jobend.LocalizeTimes(j.Progress[n-1].Text)
			}
			switch {
			case !j.IsFinished() && text == "":
				s.SetStatus(fmt.Sprintf("Job %d: %s", id, j.Status))
			case !j.IsFinished():
				s.SetStatus(fmt.Sprintf("Job %d: %s: %s", id, j.Status, text))
			case s.IsTerminal() && text != "":
				printProgress(text)
			default:
				s.ClearStatus()
			}
		},
	}
}

// FormatLogTime formats a time as Ganeti does before a job's messages.
func FormatLogTime(t wire.Time) string { return t.Time().Local().Format("Mon Jan _2 15:04:05 2006") }
