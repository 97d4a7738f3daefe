package jobs

import (
	"cmp"
	"strings"

	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/tools/internal/output"
)

// listOverviewColumns returns the columns that say who did what, and when.
func listOverviewColumns() []output.Column[wire.JobHead] {
	return []output.Column[wire.JobHead]{
		{Title: "ID", Value: func(j wire.JobHead) any { return j.ID }},
		{Title: "Submitted", Text: formatSubmission},
		{Title: "By", Text: nameSubmitter},
		{Title: "Status", Text: func(j wire.JobHead) string { return j.Status }},
		{Title: "Action", Text: describeAction},
	}
}

func formatSubmission(j wire.JobHead) string {
	if j.ReceivedTS == nil {
		return "-"
	}
	return output.FormatTime(j.ReceivedTS.Time())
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

// commandNames has the operations whose ID does not spell their command.
var commandNames = map[string]string{
	opcode.NodeSetParams: "node modify", opcode.ClusterSetParams: "cluster modify",
	opcode.TagsSet: "add-tags", opcode.TagsDel: "remove-tags",
	opcode.ClusterAdmin: "admin modify", opcode.ClusterAdminApply: "admin apply",
}

func nameCommand(op *opcode.Request) string {
	switch {
	case op.ID == opcode.ClusterAdmin && op.Name == "": // the reader may not see the details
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
	case op.Candidate != nil:
		return "node demote"
	}
	subject, verb, _ := strings.Cut(strings.ToLower(opcode.Summary(op.ID, "")), "_")
	return cmp.Or(commandNames[op.ID], subject+" "+strings.ReplaceAll(verb, "_", "-"))
}
