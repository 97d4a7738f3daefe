package people

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"rolekey/internal/finding/legacy"
	"rolekey/internal/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/jobrun"
	"rolekey/tools/internal/jobend"
	"rolekey/tools/internal/output"
)

// teamApplied is the JSON of admin apply.
type teamApplied struct {
	wire.TeamPlan
	Results    [][2]string   `json:"results,omitempty"`    // of the closing options, and disks that do not follow
	Incomplete []string      `json:"incomplete,omitempty"` // other nodes on which the change is not complete
	Canceled   []json.Number `json:"canceled_jobs,omitempty"`
	NotRevoked []keptAccess  `json:"not_revoked,omitempty"` // by --revoke-only
	jobrun.LastKeys
}

// reportUnchangedTeam reports a plan without a job.
func reportUnchangedTeam(ctx context.Context, a *core.App, out teamApplied, s jobrun.Submission) error {
	plan := out.TeamPlan
	for _, e := range plan.Remaining {
		isLate := slices.ContainsFunc(plan.Unreachable, func(u wire.Unreachable) bool { return u.Node == string(e.Node) })
		if (remaining.List{e}).IsPending() && !isLate {
			out.Incomplete = append(out.Incomplete, cmp.Or(string(e.Node), legacy.WholeCluster))
		}
	}
	out.Incomplete = slices.Compact(slices.Sorted(slices.Values(out.Incomplete)))
	e := jobend.Ending{Job: jobend.Job{Findings: plan.Findings}, DryRun: s.DryRun}
	if plan.Findings == nil { // a master of an earlier release
		e.Job.Findings = plan.Remaining.ListFindings()
	}
	out.Findings = nil // the ending writes this member
	if s.DryRun {      // it leaves nothing open
		for i := range e.Job.Findings {
			e.Job.Findings[i].Advisory = true
		}
	} else {
		e.Job.Unreachable = plan.Unreachable
	}
	describeTeam(a, &e, out, s)
	return a.End(ctx, e)
}

// reportSubmittedTeam reports a plan whose job the command does not wait for.
func reportSubmittedTeam(ctx context.Context, a *core.App, out teamApplied, s jobrun.Submission) error {
	if !a.AsJSON {
		a.PrintData("JobID: %d", out.Job)
	}
	return a.End(ctx, jobend.Ending{
		JSON: out, Findings: convertKeptAccess(out.NotRevoked, s), Printed: jobend.ConvertWarnings(out.Warnings...),
		Verdict: "The job does not take all access that the file takes away.",
	})
}

// describeTeamJob describes a plan whose job has succeeded.
func describeTeamJob(a *core.App, e *jobend.Ending, out teamApplied, s jobrun.Submission) error {
	job := e.Job
	done, err := decodeAccessChange(job, "")
	if err != nil {
		return err
	}
	out.Incomplete, out.Canceled, out.LastKeys = done.Incomplete, done.Canceled, done.LastKeys
	out.Unreachable, out.Remaining = append(out.Unreachable, job.Unreachable...), append(out.Remaining, job.Remaining...)
	out.Results = slices.DeleteFunc(done.Changes, func(c [2]string) bool { return c[0] == opcode.ResultPeopleChanged })
	describeTeam(a, e, out, s)
	var removed []string
	for _, c := range out.People {
		if c.Action == wire.TeamRemove {
			removed = append(removed, c.Name)
		}
	}
	if job.Remaining != nil && len(out.Unreachable) == 0 {
		summarizeAccess(e, removed, s)
	}
	return nil
}

// describeTeam adds the plan to the ending, and prints it unless the JSON has it.
func describeTeam(a *core.App, e *jobend.Ending, out teamApplied, s jobrun.Submission) {
	e.JSON, e.Findings = out, append(convertKeptAccess(out.NotRevoked, s), jobend.ConvertWarnings(out.Warnings...)...)
	if len(out.NotRevoked) > 0 {
		e.Verdict = "Not all access that the file takes away was taken."
	}
	if a.AsJSON {
		return
	}
	for _, c := range out.People {
		printTeamChange(a, c, s)
	}
	for _, c := range out.Results {
		a.PrintData("%s: %s", cmp.Or(accessWords[c[0]], c[0]), c[1])
	}
	for _, text := range out.Notes {
		a.PrintData("%s", text)
	}
	if out.Rekeys {
		a.PrintData("A recipient key is taken from its owner, so the master candidates %s their data with new keys.", s.ChooseWording("encrypt", "would encrypt"))
	}
	switch {
	case !out.Changed:
		a.PrintData("Nothing had to be changed.")
	case s.DryRun:
		a.PrintData("To apply this plan only while the list is unchanged: --if-version %s", out.Version)
	}
}

// teamVerbs has the words for an action: done, and in a dry run.
var teamVerbs = map[string][2]string{
	wire.TeamAdd: {"Added", "Would add"}, wire.TeamModify: {"Modified", "Would modify"},
	wire.TeamRename: {"Renamed", "Would rename"}, wire.TeamRemove: {"Removed", "Would remove"},
}

func printTeamChange(a *core.App, c wire.TeamChange, s jobrun.Submission) {
	verb, name := teamVerbs[c.Action], c.Name
	if c.RenamedFrom != "" {
		name = c.RenamedFrom + " to " + c.Name
	}
	a.PrintData("%s administrator %s: %s", s.ChooseWording(verb[0], verb[1]), name, describeNodeCounts(a, c))
	for _, change := range c.Changes {
		a.PrintData(" - %s: %s", cmp.Or(accessWords[change[0]], change[0]), core.LocalizeTime(change[1]))
	}
}

func describeNodeCounts(a *core.App, c wire.TeamChange) string {
	n := c.Nodes
	if c.Action == wire.TeamAdd && output.IsTerminal(a.Out) { // a new person gains all
		n.Gained = 0
	}
	return output.AdaptProse(a.Out, formatNodeCounts(n))
}

func formatNodeCounts(n wire.NodeCounts) string {
	if n.After == 0 && n.Lost > 0 { // a node that is down may still accept the person
		return fmt.Sprintf("loses root on %d node(s)", n.Lost)
	}
	text := fmt.Sprintf("root on %d node(s)", n.After)
	if n.Gained > 0 {
		text += fmt.Sprintf(", %d gained", n.Gained)
	}
	if n.Lost > 0 {
		text += fmt.Sprintf(", %d lost", n.Lost)
	}
	return text
}
