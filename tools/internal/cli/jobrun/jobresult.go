package jobrun

import (
	"cmp"
	"encoding/json"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/output"
)

// SelectResults returns the values of one kind in the results of a job. Results that are no
// lists of pairs have none.
func (j *State) SelectResults(kind string) (values []string) {
	for _, result := range j.Result {
		var pairs [][2]string
		if json.Unmarshal(result, &pairs) != nil {
			continue
		}
		for _, p := range pairs {
			if p[0] == kind {
				values = append(values, p[1])
			}
		}
	}
	return values
}

// ListIncomplete returns the nodes on which a part of the job is not done, besides those that
// are unreachable.
func (j *State) ListIncomplete() []string { return j.SelectResults(opcode.ResultIncomplete) }

// ListWaiting describes the rotations of authorities that the job has left unfinished.
func (j *State) ListWaiting() []string { return j.SelectResults(opcode.ResultRotationWaits) }

// ReportEnd prints what a job has left open, and returns the error of the command that
// submitted it.
func ReportEnd(a *core.App, id int64, state State) error {
	WarnOfRemaining(a, state.Remaining, false)
	if err := state.DecodeError(id); err != nil {
		return err
	}
	return ReportPending(a, state)
}

// ReportPending names the nodes on which a successful job is not in force. If there are any,
// it returns the exit code that says so.
func ReportPending(a *core.App, state State) error {
	return cmp.Or(ReportUnreachable(a, state.Unreachable), ReportIncomplete(a, state))
}

// ReportIncomplete is ReportPending without the unreachable nodes.
func ReportIncomplete(a *core.App, state State) (err error) {
	if names := ListNotLocked(state); len(names) > 0 {
		a.ListNames("The change is committed, but the disks of these nodes do not follow yet. They do when the nodes are back:", names)
		err = &core.ExitError{Code: core.ExitPending, Text: ""}
	}
	nodes, people := splitIncomplete(state.ListIncomplete())
	if len(nodes) > 0 {
		a.PrintNote("The change is committed, but not complete on: %s", strings.Join(nodes, ", "))
		err = &core.ExitError{Code: core.ExitPending, Text: ""}
	}
	if len(people) > 0 {
		a.PrintWarning("WARNING: Repeat the renewal. These people lost access while it ran, and may know new keys: %s", strings.Join(people, ", "))
		err = &core.ExitError{Code: core.ExitPending, Text: ""}
	}
	for _, line := range state.ListWaiting() {
		a.PrintWarning("WARNING: The renewal is not finished: %s", line)
		err = &core.ExitError{Code: core.ExitPending, Text: ""}
	}
	return err
}

// splitIncomplete separates the people whom a renewal names from the nodes.
func splitIncomplete(names []string) (nodes, people []string) {
	for _, name := range names {
		if person, ok := strings.CutPrefix(name, opcode.IncompletePerson); ok {
			people = append(people, person)
		} else {
			nodes = append(nodes, name)
		}
	}
	return nodes, people
}

// WarnOfRemaining prints the list of remaining access, also without a terminal.
func WarnOfRemaining(a *core.App, list remaining.List, dryRun bool) {
	mark := "WARNING: "
	if dryRun {
		mark += "After this change, the "
	}
	for _, e := range list {
		a.PrintWarning("%s%s", mark, e.Describe(output.FormatTime))
	}
}

// ItemizeRemaining returns the list as a part of gnt-job info, unless it is empty.
func ItemizeRemaining(list remaining.List) []output.Item {
	if len(list) == 0 {
		return nil
	}
	var lines []string
	for _, e := range list {
		lines = append(lines, e.Describe(output.FormatTime))
	}
	return []output.Item{{Key: "Remaining access", Value: lines}}
}

// LastKeys is the part of the JSON that says whether a change took the last key of a kind.
type LastKeys struct {
	LastLogin     bool `json:"last_login,omitempty"` // no administrator can log in to the master afterwards
	LastRecipient bool `json:"last_recipient,omitempty"`
}

// DecodeLastKeys reads LastKeys from a job's result.
func DecodeLastKeys(state State) LastKeys {
	return LastKeys{len(state.SelectResults(opcode.ResultLastLogin)) > 0, len(state.SelectResults(opcode.ResultLastRecipient)) > 0}
}

// ClusterChanged is the JSON of a change of the cluster.
type ClusterChanged struct {
	Job         int64              `json:"job"`
	Unreachable []wire.Unreachable `json:"unreachable"`
	Incomplete  []string           `json:"incomplete,omitempty"` // other nodes on which a part of the change is not done
}

// ListNotLocked returns the nodes whose disks do not follow a change yet, by a job's results.
func ListNotLocked(state State) []cluster.Name {
	names := []cluster.Name{}
	for _, name := range state.SelectResults(opcode.ResultNotLocked) {
		names = append(names, cluster.Name(name))
	}
	return names
}
