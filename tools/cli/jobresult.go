package cli

import (
	"cmp"
	"encoding/json"
	"strings"

	"rolekey/internal/remaining"
	"rolekey/masterd/opcode"
	"rolekey/tools/internal/output"
)

// selectResults returns the values of one kind in the results of a job. Results that are no
// lists of pairs have none.
func (j *jobState) selectResults(kind string) (values []string) {
	for _, result := range j.result {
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

// listIncomplete returns the nodes on which a part of the job is not done, besides those that
// are unreachable.
func (j *jobState) listIncomplete() []string { return j.selectResults(opcode.ResultIncomplete) }

// listWaiting describes the rotations of authorities that the job has left unfinished.
func (j *jobState) listWaiting() []string { return j.selectResults(opcode.ResultRotationWaits) }

// reportEnd prints what a job has left open, and returns the error of the command that
// submitted it.
func (a *app) reportEnd(id int64, state jobState) error {
	a.warnOfRemaining(state.remaining, false)
	if err := state.decodeError(id); err != nil {
		return err
	}
	return a.reportPending(state)
}

// reportPending names the nodes on which a successful job is not in force. If there are any,
// it returns the exit code that says so.
func (a *app) reportPending(state jobState) error {
	return cmp.Or(a.reportUnreachable(state.unreachable), a.reportIncomplete(state))
}

// reportIncomplete is reportPending without the unreachable nodes.
func (a *app) reportIncomplete(state jobState) (err error) {
	if names := listNotLocked(state); len(names) > 0 {
		a.listNames("The change is committed, but the disks of these nodes do not follow yet. They do when the nodes are back:", names)
		err = &exitError{ExitPending, ""}
	}
	nodes, people := splitIncomplete(state.listIncomplete())
	if len(nodes) > 0 {
		a.printNote("The change is committed, but not complete on: %s", strings.Join(nodes, ", "))
		err = &exitError{ExitPending, ""}
	}
	if len(people) > 0 {
		a.printWarning("WARNING: Repeat the renewal. These people lost access while it ran, and may know new keys: %s", strings.Join(people, ", "))
		err = &exitError{ExitPending, ""}
	}
	for _, line := range state.listWaiting() {
		a.printWarning("WARNING: The renewal is not finished: %s", line)
		err = &exitError{ExitPending, ""}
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

// warnOfRemaining prints the list of remaining access, also without a terminal.
func (a *app) warnOfRemaining(list remaining.List, dryRun bool) {
	mark := "WARNING: "
	if dryRun {
		mark += "After this change, the "
	}
	for _, e := range list {
		a.printWarning("%s%s", mark, e.Describe(output.FormatTime))
	}
}

// itemizeRemaining returns the list as a part of gnt-job info, unless it is empty.
func itemizeRemaining(list remaining.List) []output.Item {
	if len(list) == 0 {
		return nil
	}
	var lines []string
	for _, e := range list {
		lines = append(lines, e.Describe(output.FormatTime))
	}
	return []output.Item{{Key: "Remaining access", Value: lines}}
}
