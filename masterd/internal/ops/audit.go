package ops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/audit"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// Commit is a command, and the states before and after it.
type Commit struct {
	Before, After *state.State
	Kind          string
	Body          any
	Result        state.Result
}

// record declares the line of the audit log for a kind of command, whose body is a C.
type record[C any] struct {
	kind string
	act  audit.Act // "": audit.ChangeCommitted
	// describe adds the target and the values; nil: none. It must leave out secrets.
	describe func(e *audit.Event, c Commit, body C)
}

// records has the lines of all direct operations, by the kind of their command.
var records = map[string]func(*audit.Event, Commit){}

// attachTo enters the record into records, and returns a declaration that names it.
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

// IsDeclared reports whether the command belongs to the life of a job or to a direct operation.
func (c Commit) IsDeclared() bool {
	switch c.Body.(type) {
	case state.JobSubmit, state.JobUpdate:
		return true
	}
	return records[c.Kind] != nil
}

// BuildEvent returns the line of the audit log, without who asked for the command. For a command
// that is not declared, the line only names the kind. The progress of a job has no line,
// nor has a report on Ganeti that repeats the last one.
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

// describeOverrides returns which safeguards a job passes.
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
