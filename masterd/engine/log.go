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

// Log appends a line to the job's log. If the operation is being planned again, lines that an earlier
// attempt already logged are skipped.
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

// LogDryRun logs an action that the dry run skips. text completes the phrase "Dry run: would".
func (r *Run) LogDryRun(text string) { r.Log(" - INFO: Dry run: would " + text) }

// AddProgress adds a line about a phase to the job's progress.
func (r *Run) AddProgress(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.Update.Progress = append(r.Update.Progress, safetext.Shorten(text, state.MaxLogText))
}

// AddPhaseProgress adds a progress line such as "PHASE: 4 of 5 nodes; missing: node3". asked is the
// total number of nodes, and missed lists the nodes on which the phase did not succeed.
func (r *Run) AddPhaseProgress(phase string, asked int, missed []string) {
	line := fmt.Sprintf("%s: %d of %d nodes", phase, asked-len(missed), asked)
	if len(missed) > 0 {
		slices.Sort(missed)
		line += "; missing: " + strings.Join(missed, "; ")
	}
	r.AddProgress("%s", line)
}

// FlushLog commits the log lines and other job changes collected in r.Update, and then clears them.
func (r *Run) FlushLog(ctx context.Context) error {
	u := r.BuildUpdate()
	_, err := r.Change(ctx, state.KindJobUpdate, u)
	r.ClearUpdate()
	return err
}

// ClearUpdate resets r.Update after a commit. It keeps only the job ID and the statuses and results of
// the operations.
func (r *Run) ClearUpdate() {
	u := r.Update
	r.Update = state.JobUpdate{ID: u.ID, OpStatus: u.OpStatus, OpResult: u.OpResult}
}

// MaxNamed is the maximum number of nodes that are listed by name in a job's result or in a message.
const MaxNamed = 40

// LimitNames truncates a list of node names to limit entries. If it drops any, it appends an entry "N
// more nodes".
func LimitNames(names []string, limit int) []string {
	if len(names) <= limit {
		return names
	}
	return append(slices.Clone(names[:limit]), fmt.Sprintf("%d more nodes", len(names)-limit))
}

// JoinNodes joins up to MaxNamed node names with commas, followed by the number of omitted nodes.
func JoinNodes(names []string) string { return strings.Join(LimitNames(names, MaxNamed), ", ") }

// FormatExpiry formats an expiry time for messages. A nil t means that there is no expiry.
func FormatExpiry(t *time.Time) string {
	if t == nil {
		return "no bound"
	}
	return t.UTC().Format(time.RFC3339)
}
