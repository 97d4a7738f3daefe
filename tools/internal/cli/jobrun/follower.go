package jobrun

import (
	"fmt"
	"slices"

	"rolekey/internal/finding/textform"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/jobend"
	"rolekey/tools/internal/output"
)

// Follower displays a running job. After each change of the job, AwaitJob calls Line, Progress and
// Update in this order, on the caller's goroutine. Line and Progress must not be nil.
type Follower struct {
	Line     func(wire.LogEntry) // receives each new line of the log
	Progress func(wire.Progress) // receives each new line of progress
	Update   func(*State)        // receives the whole job; may be nil

	own    bool           // this command has submitted the job: see apiclient.Client.PollJob
	screen *output.Screen // its status line is cleared if the wait fails; may be nil
}

// NewOwnFollower returns a follower that prints the progress of this command's job as notes. It
// leaves warnings and results to App.End or App.EndWithError, one of which must follow.
func NewOwnFollower(a *core.App, id int64) Follower {
	s := output.NewScreen(a.Notes)
	f := buildFollower(s, id, func(text string) {
		s.ClearStatus()
		if !jobend.IsKeptForEnd(text) {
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

// buildFollower returns a follower that prints to s. printProgress receives every line of progress if
// s is not a terminal, and otherwise only the last one, when the job has finished.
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

// NewPlainFollower is NewOwnFollower for a job whose log says what it has done. A terminal gets each
// line once, without time and label, and the job's phase in the status line.
func NewPlainFollower(a *core.App, id int64) Follower {
	f := NewOwnFollower(a, id)
	if !a.IsInteractive() {
		return f
	}

	screen, update := f.screen, f.Update
	printed := map[string]bool{} // a new master that resumes the job may log a line again
	f.Line = func(l wire.LogEntry) {
		if !jobend.IsKeptForEnd(l.Text) && !printed[l.Text] {
			printed[l.Text] = true
			screen.PrintLine(output.TrimInfoLabel(l.Text))
		}
	}

	f.Update = func(j *State) {
		if j.IsFinished() {
			screen.ClearStatus()
			return
		}

		shown := *j
		shown.Progress = slices.DeleteFunc(slices.Clone(j.Progress), func(p wire.Progress) bool {
			return jobend.IsKeptForEnd(p.Text)
		})
		update(&shown)
	}

	return f
}

// ShortenEnding reports whether NewPlainFollower has printed log lines on a terminal. Those lines say
// how many nodes have the change, so it then removes the job's progress from e, except for lines
// that name offline nodes.
func ShortenEnding(a *core.App, e *jobend.Ending) bool {
	isPrinted := func(line string) bool { return !jobend.IsKeptForEnd(line) }
	hasPrintedLog := a.IsInteractive() && slices.ContainsFunc(e.Job.Log, isPrinted)
	if !hasPrintedLog {
		return false
	}
	e.Job.Progress = slices.DeleteFunc(slices.Clone(e.Job.Progress), func(p wire.Progress) bool {
		offline, _ := textform.ParseSpread(p.Text)
		return offline == ""
	})
	return true
}
