package ops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/report/audit"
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
}

// records maps the command kind of each direct (jobless) operation to the function that fills in its
// audit event.
var records = map[string]func(*audit.Event, Commit){}

// attachTo registers r in records, and returns a copy of i with the command kind and audit action of r.
func (r record[C]) attachTo(i Info) Info {
	i.Kind = r.kind
	i.Act = cmp.Or(r.act, audit.ChangeCommitted)
	records[r.kind] = func(e *audit.Event, c Commit) {
		e.Act = i.Act
		if body, ok := c.Body.(C); ok && r.describe != nil {
			r.describe(e, c, body)
		}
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

// BuildEvent returns the audit event for the command, without the caller's identity. If IsDeclared is
// false, the event describes the command only by its kind. recorded is false if nothing should be
// logged: for the progress of a job, and for a report on Ganeti that repeats the previous report.
func (c Commit) BuildEvent() (e audit.Event, recorded bool) {
	e = audit.Event{Act: audit.ChangeCommitted, Op: c.Kind, Version: c.Result.Version}
	switch b := c.Body.(type) {
	case state.JobSubmit:
		e.Act = audit.JobSubmitted
		e.Op = strings.Join(b.Summary, ",")
		e.Target = formatJob(c.Result.JobID)
		e.After = describeOverrides(b)
	case state.JobUpdate:
		return c.describeJobEnd(b), b.Status.Ended()
	case state.GanetiReportChange:
		records[c.Kind](&e, c)
		return e, !repeatsReport(c.Before, b)
	default:
		if describe := records[c.Kind]; describe != nil {
			describe(&e, c)
		}
	}
	return e, true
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
		e.Op = strings.Join(j.Summary, ",")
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
