package core

import (
	"fmt"
	"slices"

	"rolekey/internal/report/textform"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
)

// JobFollower displays a running job. After each change of the job, AwaitJob calls Line, Progress and
// Update in this order, on the caller's goroutine. Line and Progress must not be nil.
type JobFollower struct {
	Line     func(wire.LogEntry) // receives each new line of the log
	Progress func(wire.Progress) // receives each new line of progress
	Update   func(*JobState)     // receives the whole job; may be nil

	own    bool            // this command submitted the job, so polling retries "not found"
	screen *console.Screen // screen whose status line is cleared if polling fails; may be nil
}

// NewOwnFollower returns a Follower for a job that this command has submitted. It prints the job's
// progress to a.Notes, but skips warnings and results. The caller must print those afterwards with
// App.End or App.EndWithError.
func NewOwnFollower(a *App, id int64) JobFollower {
	s := console.NewScreen(a.Notes)
	f := buildFollower(s, id, func(text string) {
		s.ClearStatus()
		if !jobresult.IsKeptForEnd(text) {
			s.PrintLine(text)
		}
	})
	f.own = true

	printLogLine := f.Line
	f.Line = func(l wire.LogEntry) {
		if !jobresult.IsKeptForEnd(l.Text) {
			printLogLine(l)
		}
	}
	return f
}

// NewFollower returns a follower that prints the messages of a job. On a terminal, the
// progress is a single line, which is updated until the job has finished.
func NewFollower(s *console.Screen, id int64) JobFollower { return buildFollower(s, id, s.PrintLine) }

// buildFollower returns a follower that prints to s. On a terminal, printProgress receives only the
// last line of progress, when the job has finished. Elsewhere it receives every line.
func buildFollower(s *console.Screen, id int64, printProgress func(string)) JobFollower {
	return JobFollower{
		screen: s,
		Line:   func(l wire.LogEntry) { s.PrintLine(FormatLogTime(l.Time) + " " + l.Text) },
		Progress: func(p wire.Progress) {
			if !s.IsTerminal() {
				printProgress(jobresult.LocalizeTimes(p.Text))
			}
		},
		Update: func(j *JobState) {
			text := ""
			if n := len(j.Progress); n > 0 {
				text = jobresult.LocalizeTimes(j.Progress[n-1].Text)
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

// FormatLogTime formats the timestamp of a line in a job's log, in the same way as Ganeti.
func FormatLogTime(t wire.Time) string { return t.Time().Local().Format("Mon Jan _2 15:04:05 2006") }

// NewPlainFollower is like NewOwnFollower, for a job whose log serves as the command's result. On a
// terminal, it prints each distinct log line once, without the timestamp and the INFO label, and shows
// the job's phase in the status line.
func NewPlainFollower(a *App, id int64) JobFollower {
	f := NewOwnFollower(a, id)
	if !a.IsInteractive() {
		return f
	}

	screen, update := f.screen, f.Update
	// Skip duplicate lines, because a new master that resumes the job may log a line again.
	printed := map[string]bool{}
	f.Line = func(l wire.LogEntry) {
		if !jobresult.IsKeptForEnd(l.Text) && !printed[l.Text] {
			printed[l.Text] = true
			screen.PrintLine(console.TrimInfoLabel(l.Text))
		}
	}

	f.Update = func(j *JobState) {
		if j.IsFinished() {
			screen.ClearStatus()
			return
		}

		shown := *j
		shown.Progress = slices.DeleteFunc(slices.Clone(j.Progress), func(p wire.Progress) bool {
			return jobresult.IsKeptForEnd(p.Text)
		})
		update(&shown)
	}

	return f
}

// ShortenEnding keeps the final output from repeating the job's log. If NewPlainFollower has printed
// log lines on a terminal, those lines already say how many nodes have the change. ShortenEnding then
// removes the job's progress lines from e, except those that list offline nodes, and returns true.
func ShortenEnding(a *App, e *jobresult.Ending) bool {
	isPrinted := func(line string) bool { return !jobresult.IsKeptForEnd(line) }
	hasPrintedLog := a.IsInteractive() && slices.ContainsFunc(e.Job.Log, isPrinted)
	if !hasPrintedLog {
		return false
	}
	e.Job.Progress = slices.DeleteFunc(slices.Clone(e.Job.Progress), func(p wire.Progress) bool {
		offline, _ := textform.ParsePropagation(p.Text)
		return offline == ""
	})
	return true
}
