package engine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// Log appends a line to the job's log, unless an outdated plan of the operation has written it.
func (r *Run) Log(text string) {
	if r.repeated[text] {
		return
	}
	r.lines = append(r.lines, text)
	r.Update.Log = append(r.Update.Log, state.LogLine{Op: r.Index, Text: safetext.Shorten(text, state.MaxLogText)})
}

// LogOnce writes a line to the job's log, unless the job has written it already.
func (r *Run) LogOnce(line string) {
	if !slices.Contains(r.warned, line) {
		r.warned = append(r.warned, line)
		r.Log(line)
	}
}

// LogDryRun tells what a dry run does not do.
func (r *Run) LogDryRun(text string) { r.Log(" - INFO: Dry run: would " + text) }

// AddProgress adds a line about a phase to the job's progress.
func (r *Run) AddProgress(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.Update.Progress = append(r.Update.Progress, safetext.Shorten(text, state.MaxLogText))
}

// AddPhaseProgress adds a line to the job's progress: how many nodes a phase has reached, and
// which it has not.
func (r *Run) AddPhaseProgress(phase string, asked int, missed []string) {
	slices.Sort(missed)
	r.AddProgress("%s", strings.Join(append([]string{fmt.Sprintf("%s: %d of %d nodes", phase, asked-len(missed), asked)}, missed...), "; "))
}

// FlushLog commits what Update has collected.
func (r *Run) FlushLog(ctx context.Context) error {
	u := r.BuildUpdate()
	_, err := r.Change(ctx, state.KindJobUpdate, u)
	r.ClearUpdate()
	return err
}

// ClearUpdate empties Update after a commit.
func (r *Run) ClearUpdate() {
	u := r.Update
	r.Update = state.JobUpdate{ID: u.ID, OpStatus: u.OpStatus, OpResult: u.OpResult}
}

// MaxNamed is the number of nodes that a result names as incomplete.
const MaxNamed = 40

// LimitNames returns the first names of nodes, and then the number of the others.
func LimitNames(names []string, limit int) []string {
	if len(names) <= limit {
		return names
	}
	return append(slices.Clone(names[:limit]), fmt.Sprintf("%d more nodes", len(names)-limit))
}

// JoinNodes lists at most MaxNamed nodes.
func JoinNodes(names []string) string { return strings.Join(LimitNames(names, MaxNamed), ", ") }

// FormatExpiry formats the time at which something expires; nil stands for never.
func FormatExpiry(t *time.Time) string {
	if t == nil {
		return "no bound"
	}
	return t.UTC().Format(time.RFC3339)
}
