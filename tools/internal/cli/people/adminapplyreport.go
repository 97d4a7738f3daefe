package people

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/jobrun"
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
func reportUnchangedTeam(a *core.App, out teamApplied, s jobrun.Submission) error {
	plan := out.TeamPlan
	jobrun.WarnOfRemaining(a, plan.Remaining.OmitReason(remaining.KnownRoot), false)
	for _, e := range plan.Remaining {
		isLate := slices.ContainsFunc(plan.Unreachable, func(u wire.Unreachable) bool { return u.Node == string(e.Node) })
		if (remaining.List{e}).IsPending() && !isLate {
			out.Incomplete = append(out.Incomplete, cmp.Or(string(e.Node), "the cluster"))
		}
	}
	out.Incomplete = slices.Compact(slices.Sorted(slices.Values(out.Incomplete)))
	err := printTeam(a, out, s)
	if s.DryRun {
		return err
	}
	pending := jobrun.ReportLateAccess(a, jobrun.State{Unreachable: plan.Unreachable, Remaining: plan.Remaining}, true)
	if len(out.Incomplete) > 0 {
		pending = &core.ExitError{Code: core.ExitPending, Text: "Revoked access remains on: " + strings.Join(out.Incomplete, ", ")}
	}
	return errors.Join(err, pending)
}

// reportTeam reports a plan whose job has succeeded.
func reportTeam(a *core.App, out teamApplied, job jobrun.State, s jobrun.Submission) error {
	plan := out.TeamPlan
	done, err := decodeAccessChange(plan.Job, "", job)
	if err != nil {
		return err
	}
	out.Incomplete, out.Canceled, out.LastKeys = done.Incomplete, done.Canceled, done.LastKeys
	out.Unreachable, out.Remaining = append(out.Unreachable, job.Unreachable...), append(out.Remaining, job.Remaining...)
	out.Results = slices.DeleteFunc(done.Changes, func(c [2]string) bool { return c[0] == opcode.ResultPeopleChanged })
	err = printTeam(a, out, s)
	onlyAdds := !slices.ContainsFunc(plan.People, func(c wire.TeamChange) bool { return c.Action != wire.TeamAdd })
	return errors.Join(err, cmp.Or(jobrun.ReportLateAccess(a, job, onlyAdds), jobrun.ReportIncomplete(a, job)))
}

func printTeam(a *core.App, out teamApplied, s jobrun.Submission) error {
	for _, text := range out.Warnings {
		a.PrintWarning("WARNING: %s", text)
	}
	if a.AsJSON {
		return a.PrintJSON(out)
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
	return nil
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
	a.PrintData("%s administrator %s: %s", s.ChooseWording(verb[0], verb[1]), name, describeNodeCounts(c.Nodes))
	for _, change := range c.Changes {
		a.PrintData(" - %s: %s", cmp.Or(accessWords[change[0]], change[0]), core.LocalizeTime(change[1]))
	}
}

func describeNodeCounts(n wire.NodeCounts) string {
	text := fmt.Sprintf("root on %d node(s)", n.After)
	if n.Gained > 0 {
		text += fmt.Sprintf(", %d gained", n.Gained)
	}
	if n.Lost > 0 {
		text += fmt.Sprintf(", %d lost", n.Lost)
	}
	return text
}
