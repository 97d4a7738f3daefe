package ops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/report/audit"
	"rolekey/internal/safetext"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// Commit describes a committed raft command, with the states before and after it.
type Commit struct {
	Before, After *state.State
	Kind          string
	Body          any
	Result        state.Result
}

// record defines the audit log entry for one kind of raft command. C is the type of the command's body.
type record[C any] struct {
	kind string
	act  audit.Act // defaults to audit.ChangeCommitted
	// describe, if not nil, adds the target and the changed values to the event e. It must omit
	// secrets.
	describe func(e *audit.Event, c Commit, body C)
	// expand, if not nil, replaces describe for a command that may have several events. It returns at least
	// one event, each of which is a copy of e with its own target and values.
	expand func(e audit.Event, c Commit, body C) []audit.Event
}

// records maps the command kind of each direct (jobless) operation to the function that builds its
// audit events.
var records = map[string]func(audit.Event, Commit) []audit.Event{}

// attachTo registers r in records, and returns a copy of i with the command kind and audit action of r.
func (r record[C]) attachTo(i Info) Info {
	i.Kind = r.kind
	i.Act = cmp.Or(r.act, audit.ChangeCommitted)
	records[r.kind] = func(e audit.Event, c Commit) []audit.Event {
		e.Act = i.Act
		body, ok := c.Body.(C)
		if ok && r.expand != nil {
			return r.expand(e, c, body)
		}
		if ok && r.describe != nil {
			r.describe(&e, c, body)
		}
		return []audit.Event{e}
	}
	return i
}

// IsDeclared reports whether this package defines the audit event for the command. It does so for job
// submissions, job updates and direct (jobless) operations.
func (c Commit) IsDeclared() bool {
	switch c.Body.(type) {
	case state.JobSubmit, state.JobUpdate:
		return true
	}
	return records[c.Kind] != nil
}

// BuildEvents returns the audit events for the command, without the caller's identity. If IsDeclared is
// false, its one event describes the command only by its kind. There is no event for the progress of a job,
// and for a report on Ganeti that repeats the previous report.
func (c Commit) BuildEvents() []audit.Event {
	e := audit.Event{Act: audit.ChangeCommitted, Op: c.Kind, Version: c.Result.Version}
	switch b := c.Body.(type) {
	case state.JobSubmit:
		e.Act = audit.JobSubmitted
		e.Target = formatJob(c.Result.JobID)
		e.After = describeOverrides(b)
		setSummary(&e, b.Summary)
		return []audit.Event{e}
	case state.JobUpdate:
		if !b.Status.Ended() {
			return nil
		}
		return []audit.Event{c.describeJobEnd(b)}
	case state.GanetiReportChange:
		if repeatsReport(c.Before, b) {
			return nil
		}
	}

	if build := records[c.Kind]; build != nil {
		return build(e, c)
	}
	return []audit.Event{e}
}

// setSummary sets e.Op to the summary of a job. If that is too long, e.Op has its beginning, and the value
// "summary" has the list of all operations.
func setSummary(e *audit.Event, summary []string) {
	whole := strings.Join(summary, ",")
	e.Op = safetext.CutText(whole, audit.MaxText, "")
	if e.Op == whole {
		return
	}

	if e.After == nil {
		e.After = audit.Values{}
	}
	e.After["summary"] = FormatList(summary)
}

// describeOverrides returns audit values for the safeguards that a submitted job bypasses, or nil if it
// bypasses none.
func describeOverrides(c state.JobSubmit) audit.Values {
	if slices.ContainsFunc(state.ParseRequests(c.Ops), func(op opcode.Request) bool { return op.IgnoreHooks }) {
		return audit.Values{"ignore_hooks": "true"}
	}
	return nil
}

func (c Commit) describeJobEnd(b state.JobUpdate) audit.Event {
	e := audit.Event{Act: audit.JobEnded, Target: formatJob(b.ID)}
	if j := c.Before.Jobs[b.ID]; j != nil {
		setSummary(&e, j.Summary)
	}
	switch b.Status {
	case state.JobCanceled:
		e.Act = JobCancel.Act
	case state.JobError:
		e.Outcome = audit.Failed
	}
	return e
}

func formatJob(id int64) string {
	if id == 0 {
		return ""
	}
	return fmt.Sprintf("job %d", id)
}
