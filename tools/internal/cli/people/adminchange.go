package people

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"rolekey/internal/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/jobrun"
)

// accessChanged is the JSON of a change of a person's access.
type accessChanged struct {
	Job         int64              `json:"job"`
	Name        string             `json:"name"`
	Changes     [][2]string        `json:"changes"`
	Certificate string             `json:"certificate,omitempty"` // PEM
	CA          string             `json:"ca,omitempty"`          // PEM; verifies the cluster's servers
	Unreachable []wire.Unreachable `json:"unreachable"`
	Incomplete  []string           `json:"incomplete,omitempty"` // other nodes on which the change is not complete
	Remaining   remaining.List     `json:"remaining"`
	Canceled    []json.Number      `json:"canceled_jobs,omitempty"` // they had been submitted with the person's certificate
	Scope       *wire.Scope        `json:"scope,omitempty"`
	jobrun.LastKeys
}

// changeAccess submits a change of a person's access, and reports the result. Without a body
// it removes the person.
func changeAccess(ctx context.Context, a *core.App, f *accessFlags, name, done string, body any) error {
	verb := http.MethodPut
	if body == nil {
		verb = http.MethodDelete
	}
	id, state, ok, err := jobrun.RunJob(ctx, a, f.s, verb, f.buildPath(name), body)
	if !ok {
		return err
	}
	out, err := decodeAccessChange(id, name, state)
	if err != nil {
		return err
	}
	if a.AsJSON {
		err = a.PrintJSON(out)
	} else {
		printAccessChange(a, out, f.s.ChooseWording(done, "Would change"))
	}
	pending := cmp.Or(f.checkCarriedOut(state), jobrun.ReportLateAccess(a, state, done == "Added"), jobrun.ReportIncomplete(a, state))
	if body == nil && pending == nil {
		printNothingRemains(a, out, f.s)
	}
	return errors.Join(err, pending)
}

// buildPath returns the path of the request, with the flags that are parameters of it.
func (f *accessFlags) buildPath(name string) string {
	return f.addQuery(buildAdminPath(name) + "/access")
}

// AddQuery adds the flags that are parameters of the request to its path.
func (f *accessFlags) addQuery(path string) string {
	if f.force {
		path = jobrun.AppendQuery(path, "force=1")
	}
	for _, option := range f.listClosing() {
		path = jobrun.AppendQuery(path, option+"=1")
	}
	return path
}

// checkCarriedOut returns an error if the master has ignored a flag.
func (f *accessFlags) checkCarriedOut(state jobrun.State) error {
	for _, option := range f.listClosing() {
		if !slices.Contains(state.SelectResults(opcode.ResultOption), option) {
			return &core.ExitError{Code: core.ExitPending, Text: fmt.Sprintf("The master runs a release without --%s, and has ignored it.\nhint: upgrade rolekey there, and repeat the command", option)}
		}
	}
	return nil
}

func decodeAccessChange(id int64, name string, state jobrun.State) (accessChanged, error) {
	out := accessChanged{
		Job: id, Name: name, Changes: [][2]string{}, Unreachable: state.Unreachable, Incomplete: state.ListIncomplete(), Remaining: state.Remaining,
		LastKeys: jobrun.DecodeLastKeys(state),
	}
	list, err := state.DecodeChanges(id)
	for _, c := range list {
		switch {
		case c[0] == "certificate" && strings.HasPrefix(c[1], "-----"):
			out.Certificate = c[1]
		case c[0] == opcode.ResultJobCanceled:
			out.Canceled = append(out.Canceled, json.Number(c[1]))
		case c[0] == opcode.ResultScope:
			err = errors.Join(err, json.Unmarshal([]byte(c[1]), &out.Scope))
		case c[0] == "ca":
			out.CA = c[1]
		case !slices.Contains([]string{opcode.ResultIncomplete, opcode.ResultOption, opcode.ResultLastLogin, opcode.ResultLastRecipient}, c[0]):
			out.Changes = append(out.Changes, c)
		}
	}
	return out, err
}

// accessWords are the changes in words.
var accessWords = map[string]string{
	"ssh_key_added": "SSH key added", "ssh_key_removed": "SSH key removed", "from": "may log in from", "until": "access expires",
	"recipient": "recipient key", "permission": "permission in the remote API", "access": "access",
	"ssh_key_comment": "comment of SSH key", "ssh_key_options": "options of SSH key", opcode.ResultNotLocked: "disk that does not follow yet",
	opcode.ResultLineDisabled: "line commented out", opcode.ResultLineSkipped: "line skipped", opcode.ResultProcessesEnded: "processes ended",
	"on": "root on", "nodes_gained": "nodes gained", "nodes_lost": "nodes lost",
	opcode.ResultNotShown: "more that are not shown",
}

// printAccessChange prints what has changed. Certificates go to standard output, alone.
func printAccessChange(a *core.App, out accessChanged, done string) {
	printf := a.PrintData
	if out.Certificate != "" {
		fmt.Fprint(a.Out, out.Certificate, out.CA)
		printf = a.PrintNote
	}
	changes, credentials := out.Changes, ""
	if done == "Removed" {
		printf = a.PrintResult
		credentials, changes = summarizeRemoval(changes)
	}
	if len(out.Changes) == 0 {
		a.PrintNote("Nothing had to be changed.")
		return
	}
	printf("%s administrator %s%s", done, out.Name, credentials)
	for _, c := range changes {
		printf(" - %s: %s", cmp.Or(accessWords[c[0]], c[0]), core.LocalizeTime(c[1]))
	}
}

// summarizeRemoval returns the removed credentials in parentheses, and the other changes.
func summarizeRemoval(changes [][2]string) (credentials string, others [][2]string) {
	var names []string
	for _, c := range changes {
		switch {
		case c[0] == "ssh_key_removed":
			names = append(names, "SSH key "+c[1])
		case c[1] == "none" && (c[0] == "certificate" || c[0] == "recipient"):
			names = append(names, cmp.Or(accessWords[c[0]], c[0]))
		default:
			others = append(others, c)
		}
	}
	if len(names) == 0 {
		return "", others
	}
	return " (" + strings.Join(names, ", ") + ")", others
}

// printNothingRemains confirms a removal whose list of remaining access is empty.
func printNothingRemains(a *core.App, out accessChanged, s jobrun.Submission) {
	switch {
	case out.Remaining == nil:
		a.PrintWarning("WARNING: The master runs a release that does not list remaining access. Run gnt-cluster verify")
	case len(out.Remaining) == 0 && !a.AsJSON:
		a.PrintResult("Remaining access of %s: %s", out.Name, s.ChooseWording("none", "none is expected"))
	}
}
