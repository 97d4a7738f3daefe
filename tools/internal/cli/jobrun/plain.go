package jobrun

import (
	"slices"

	"rolekey/internal/finding/legacy"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/jobend"
	"rolekey/tools/internal/output"
)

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
