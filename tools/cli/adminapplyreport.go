package cli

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
)

// teamApplied is the JSON of admin apply.
type teamApplied struct {
	wire.TeamPlan
	Results    [][2]string   `json:"results,omitempty"`    // of the closing options, and disks that do not follow
	Incomplete []string      `json:"incomplete,omitempty"` // other nodes on which the change is not complete
	Canceled   []json.Number `json:"canceled_jobs,omitempty"`
	NotRevoked []keptAccess  `json:"not_revoked,omitempty"` // by --revoke-only
	lastKeys
}

// reportUnchangedTeam reports a plan without a job.
func (a *app) reportUnchangedTeam(out teamApplied, s submission) error {
	plan := out.TeamPlan
	a.warnOfRemaining(plan.Remaining.OmitReason(remaining.KnownRoot), false)
	for _, e := range plan.Remaining {
		isLate := slices.ContainsFunc(plan.Unreachable, func(u wire.Unreachable) bool { return u.Node == string(e.Node) })
		if (remaining.List{e}).IsPending() && !isLate {
			out.Incomplete = append(out.Incomplete, cmp.Or(string(e.Node), "the cluster"))
		}
	}
	out.Incomplete = slices.Compact(slices.Sorted(slices.Values(out.Incomplete)))
	err := a.printTeam(out, s)
	if s.dryRun {
		return err
	}
	pending := a.reportLateAccess(jobState{unreachable: plan.Unreachable, remaining: plan.Remaining}, true)
	if len(out.Incomplete) > 0 {
		pending = &exitError{ExitPending, "Revoked access remains on: " + strings.Join(out.Incomplete, ", ")}
	}
	return errors.Join(err, pending)
}

// reportTeam reports a plan whose job has succeeded.
func (a *app) reportTeam(out teamApplied, job jobState, s submission) error {
	plan := out.TeamPlan
	done, err := decodeAccessChange(plan.Job, "", job)
	if err != nil {
		return err
	}
	out.Incomplete, out.Canceled, out.lastKeys = done.Incomplete, done.Canceled, done.lastKeys
	out.Unreachable, out.Remaining = append(out.Unreachable, job.unreachable...), append(out.Remaining, job.remaining...)
	out.Results = slices.DeleteFunc(done.Changes, func(c [2]string) bool { return c[0] == opcode.ResultPeopleChanged })
	err = a.printTeam(out, s)
	onlyAdds := !slices.ContainsFunc(plan.People, func(c wire.TeamChange) bool { return c.Action != wire.TeamAdd })
	return errors.Join(err, cmp.Or(a.reportLateAccess(job, onlyAdds), a.reportIncomplete(job)))
}

func (a *app) printTeam(out teamApplied, s submission) error {
	for _, text := range out.Warnings {
		a.printWarning("WARNING: %s", text)
	}
	if a.asJSON {
		return a.printJSON(out)
	}
	for _, c := range out.People {
		a.printTeamChange(c, s)
	}
	for _, c := range out.Results {
		a.printData("%s: %s", cmp.Or(accessWords[c[0]], c[0]), c[1])
	}
	for _, text := range out.Notes {
		a.printData("%s", text)
	}
	if out.Rekeys {
		a.printData("A recipient key is taken from its owner, so the master candidates %s their data with new keys.", s.chooseWording("encrypt", "would encrypt"))
	}
	switch {
	case !out.Changed:
		a.printData("Nothing had to be changed.")
	case s.dryRun:
		a.printData("To apply this plan only while the list is unchanged: --if-version %s", out.Version)
	}
	return nil
}

// teamVerbs has the words for an action: done, and in a dry run.
var teamVerbs = map[string][2]string{
	wire.TeamAdd: {"Added", "Would add"}, wire.TeamModify: {"Modified", "Would modify"},
	wire.TeamRename: {"Renamed", "Would rename"}, wire.TeamRemove: {"Removed", "Would remove"},
}

func (a *app) printTeamChange(c wire.TeamChange, s submission) {
	verb, name := teamVerbs[c.Action], c.Name
	if c.RenamedFrom != "" {
		name = c.RenamedFrom + " to " + c.Name
	}
	a.printData("%s administrator %s: %s", s.chooseWording(verb[0], verb[1]), name, describeNodeCounts(c.Nodes))
	for _, change := range c.Changes {
		a.printData(" - %s: %s", cmp.Or(accessWords[change[0]], change[0]), localizeTime(change[1]))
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
