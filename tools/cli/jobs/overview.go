package jobs

import (
	"cmp"
	"fmt"
	"strings"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/tools/console"
)

// listOverviewColumns returns the columns of "gnt-job list" on a terminal, which show who did what and
// when.
func listOverviewColumns() []console.Column[wire.JobHead] {
	return []console.Column[wire.JobHead]{
		{Title: "ID", Value: func(j wire.JobHead) any { return j.ID }},
		{Title: "Submitted", Text: formatSubmission},
		{Title: "By", Text: nameSubmitter},
		{Title: "Status", Text: func(j wire.JobHead) string { return j.Status }},
		{Title: "Action", Text: describeAction},
	}
}

// listOverview returns the description of a job for a terminal: what the job did and how it ended.
// Empty lists are left out.
func (r Report) listOverview() []console.Item {
	head := wire.JobHead{Ops: r.Ops, Summary: r.Summary}
	out := []console.Item{{Key: "Job ID", Value: r.ID}, {Key: "action", Value: describeAction(head)}, {Key: "status", Value: r.Status}}
	if len(r.OpStatus) > 1 {
		out = append(out, console.Item{Key: "status of each action", Value: strings.Join(r.OpStatus, ", ")})
	}
	if r.Error != nil {
		out = append(out, console.Item{Key: "error", Value: *r.Error})
	}

	by := r.Actor
	if r.Person != nil {
		by = *r.Person + ", as " + r.Actor
	}
	out = append(out, console.Item{Key: "submitted", Value: console.FormatTimeOr(r.Received, "not known")},
		console.Item{Key: "submitted by", Value: cmp.Or(by, "not known")})
	if r.Reason != nil {
		out = append(out, console.Item{Key: "reason", Value: *r.Reason})
	}

	switch {
	case r.Start != nil && r.End != nil:
		out = append(out, console.Item{Key: "ended", Value: fmt.Sprintf("%s, after %.2f seconds", console.FormatTime(*r.End), r.End.Sub(*r.Start).Seconds())})
	case r.End != nil:
		out = append(out, console.Item{Key: "ended", Value: console.FormatTime(*r.End)})
	case r.Start != nil:
		out = append(out, console.Item{Key: "started", Value: console.FormatTime(*r.Start)})
	}
	if r.RequestID != "" {
		out = append(out, console.Item{Key: "request", Value: r.RequestID})
	}

	var log []string
	for _, l := range r.Log {
		if f, ok := textform.ParseJobLine(l.Text); ok && f.Severity == finding.OK {
			continue // this line is a finding, and findings are printed separately
		}
		log = append(log, console.FormatTime(l.Time)+" "+strings.TrimLeft(console.TrimInfoLabel(l.Text), " -"))
	}

	addList := func(key string, lines []string) {
		if len(lines) > 0 {
			out = append(out, console.Item{Key: key, Value: lines})
		}
	}
	addList("log", log)
	addList("progress", r.listProgress())
	addList("not confirmed by", r.listUnreachable())
	return out
}

func formatSubmission(j wire.JobHead) string {
	if j.ReceivedTS == nil {
		return "-"
	}
	return console.FormatTime(j.ReceivedTS.Time())
}

func nameSubmitter(j wire.JobHead) string {
	if j.Person != nil {
		return *j.Person
	}
	return cmp.Or(j.Actor, "-")
}

// describeAction says what a job does in the words of the command line, such as "admin remove bob".
func describeAction(j wire.JobHead) string {
	ops := state.ParseRequests(j.Ops)
	if len(ops) != len(j.Summary) {
		return strings.Join(j.Summary, ", ")
	}

	actions := make([]string, len(ops))
	for i := range ops {
		_, object, _ := strings.Cut(strings.TrimSuffix(j.Summary[i], ")"), "(")
		actions[i] = strings.TrimSpace(nameCommand(&ops[i]) + " " + object)
		if ops[i].DryRun {
			actions[i] += " (dry run)"
		}
	}
	return strings.Join(actions, ", ")
}

// commandNames maps operation IDs to command names, for the operations whose command cannot be derived
// from the ID.
var commandNames = map[string]string{
	opcode.NodeSetParams: "node modify", opcode.ClusterSetParams: "cluster modify",
	opcode.TagsSet: "add-tags", opcode.TagsDel: "remove-tags",
	opcode.ClusterAdmin: "admin modify", opcode.ClusterAdminApply: "admin apply",
}

func nameCommand(op *opcode.Request) string {
	var demotion string
	if op.Candidate != nil && !*op.Candidate {
		demotion = " --master-candidate=no"
	}

	switch {
	case op.ID == opcode.ClusterAdmin && op.Name == "": // the caller lacks the permission to see the details
		return "admin"
	case op.ID == opcode.ClusterAdmin && op.Remove:
		return "admin remove"
	case op.ID == opcode.ClusterAdmin && op.New:
		return "admin add"
	case op.ID != opcode.NodeSetParams:
	case op.Offline != nil && *op.Offline:
		return "node modify --offline=yes"
	case op.Drained != nil && *op.Drained:
		return "node modify --drained=yes"
	case op.Candidate != nil && *op.Candidate:
		return "node promote"
	case op.Offline != nil && op.Drained != nil:
		return "node modify --offline=no --drained=no" + demotion
	case op.Offline != nil:
		return "node modify --offline=no" + demotion
	case op.Drained != nil:
		return "node modify --drained=no" + demotion
	case op.Candidate != nil:
		return "node demote"
	}

	subject, verb, _ := strings.Cut(strings.ToLower(opcode.Summary(op.ID, "")), "_")
	return cmp.Or(commandNames[op.ID], subject+" "+strings.ReplaceAll(verb, "_", "-"))
}
