package jobrun

import (
	"fmt"
	"slices"

	"rolekey/internal/finding/legacy"
	"rolekey/masterd/rapi/wire"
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

// NewPlainFollower is NewOwnFollower for a job whose log says what it has done. A terminal gets each
// line once, without time and label, and the job's phase in the status line.
func NewPlainFollower(a *core.App, id int64) Follower {
	f := NewOwnFollower(a, id)
	if !a.IsInteractive() {
		return f
	}
	screen, update, printed := f.screen, f.Update, map[string]bool{}
	f.Line = func(l wire.LogEntry) {
		if !jobend.IsKeptForEnd(l.Text) && !printed[l.Text] { // the next master repeats lines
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
		shown.Progress = slices.DeleteFunc(slices.Clone(j.Progress), func(p wire.Progress) bool { return jobend.IsKeptForEnd(p.Text) })
		update(&shown)
	}
	return f
}

// ShortenEnding reports whether NewPlainFollower has printed lines on a terminal. These count the
// nodes, so the ending keeps its own count only if that names offline nodes.
func ShortenEnding(a *core.App, e *jobend.Ending) bool {
	if !a.IsInteractive() || !slices.ContainsFunc(e.Job.Log, func(line string) bool { return !jobend.IsKeptForEnd(line) }) {
		return false
	}
	e.Job.Progress = slices.DeleteFunc(slices.Clone(e.Job.Progress), func(p wire.Progress) bool {
		offline, _ := legacy.ParseSpread(p.Text)
		return offline == ""
	})
	return true
}
