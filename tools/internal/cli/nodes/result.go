package nodes

import (
	"context"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/internal/slack"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/jobrun"
	"rolekey/tools/internal/jobend"
	"rolekey/tools/internal/output"
)

// ModifyReport is the JSON of gnt-node modify.
type ModifyReport struct {
	Job         int64              `json:"job"`
	Node        string             `json:"node"`
	Changes     [][2]string        `json:"changes"` // flag, and True or False
	Unreachable []wire.Unreachable `json:"unreachable"`
}

// roleChanged is the JSON of a command that may take a role away, or remove a node.
type roleChanged struct {
	ModifyReport
	Remaining  remaining.List `json:"remaining"`
	Incomplete []string       `json:"incomplete,omitempty"` // other nodes on which a part of the change is not done
	jobrun.LastKeys
}

func decodeNodeChange(job jobend.Job, node string) (ModifyReport, error) {
	changes, err := job.DecodeChanges()
	changes = slices.DeleteFunc(changes, func(c [2]string) bool { return c[0] == opcode.ResultIncomplete })
	return ModifyReport{job.ID, node, changes, job.Unreachable}, err
}

// A person at a terminal gets the result of a role change as a sentence. Scripts get Ganeti's list of flags.

// The changes of flags in a job's result.
var (
	promoted   = [2]string{"master_candidate", "True"}
	demoted    = [2]string{"master_candidate", "False"}
	drained    = [2]string{"drained", "True"}
	setOffline = [2]string{"offline", "True"}
)

func wantsSentence(a *core.App) bool {
	return !a.AsJSON && a.IsInteractive() && output.IsTerminal(a.Out)
}

// describeRoleChange sets the result of a command that has changed flags of a node. It returns false
// if no sentence says all of these changes.
func describeRoleChange(ctx context.Context, a *core.App, e *jobend.Ending, node string, changes [][2]string) bool {
	var m *wire.Map
	if slices.Contains(changes, promoted) || slices.Contains(changes, demoted) {
		m = fetchMap(ctx, a)
		noteSingleVoter(e, m)
	}
	others := slices.DeleteFunc(slices.Clone(changes), func(c [2]string) bool { return c == demoted })
	switch {
	case len(others) == 0:
		setResultWithReceipt(e, "Demoted "+node)
	case len(others) > 1:
		return false
	case others[0] == drained:
		setResultWithReceipt(e, "Drained "+node)
	case others[0] == setOffline:
		setResultWithReceipt(e, "Set "+node+" offline")
	case others[0] == promoted:
		e.Result = "Promoted " + node + describePowers(m)
	default:
		return false
	}
	return true
}

// setResultWithReceipt joins what was done and the job's receipt in one line.
func setResultWithReceipt(e *jobend.Ending, done string) {
	e.Result = done
	isReceipt := func(f finding.Finding) bool { return f.Code == remaining.CodeReceipt }
	if i := slices.IndexFunc(e.Job.Findings, isReceipt); i >= 0 {
		e.Result += ": " + e.Job.Findings[i].Text
		e.Job.Findings = slices.Delete(slices.Clone(e.Job.Findings), i, i+1)
	}
}

// renameNodeInSummary makes the summary of remaining access name the node as the user did.
func renameNodeInSummary(a *core.App, e *jobend.Ending, node string) {
	for i, f := range e.Job.Findings {
		if f.Code == remaining.CodeSummary && !a.AsJSON && len(f.Subjects) == 1 {
			e.Job.Findings[i].Text = strings.Replace(f.Text, f.Subjects[0].Name, node, 1)
		}
	}
}

// describePowers says what a candidate may do. It says nothing without a map.
func describePowers(m *wire.Map) string {
	switch {
	case m == nil:
		return ""
	case m.SSHReach == cluster.ReachNone || !slices.ContainsFunc(m.Candidates, func(c wire.MapCandidate) bool { return len(c.SSH) > 0 }):
		return ": it may call every node and become the master, but gets no SSH access"
	case m.SSHReach == cluster.ReachMaster:
		return ": it may call every node and become the master; only the master may log in to other nodes"
	}
	return ": it may call every node, log in there as root, and become the master"
}

// noteSingleVoter says so if the cluster depends on one node. Further voters of three or more
// candidates are added in the background.
func noteSingleVoter(e *jobend.Ending, m *wire.Map) {
	if m != nil && len(m.Candidates) < 3 {
		e.Details = append(e.Details, "Only "+string(m.MasterName)+" votes, so nothing can be changed while it is down. Three master candidates survive the loss of any one.")
	}
}

// fetchMap returns the newest map, or nil. The change is made, so an error must not fail the command.
func fetchMap(ctx context.Context, a *core.App) *wire.Map {
	ctx, cancel := slack.WithTimeout(ctx, time.Second)
	defer cancel()
	var m wire.Map
	if a.Client.Get(ctx, "/2/map", &m) != nil {
		return nil
	}
	return &m
}

// describeUnchanged says why a command has changed no flag.
func describeUnchanged(job jobend.Job, node string, m wire.NodeModify) string {
	isOnlyRole := m.MasterCandidate != nil && m.Drained == nil && m.Offline == nil && m.MasterCapable == nil && m.VMCapable == nil && !m.Moves()
	switch {
	case len(job.Progress) > 0: // it may have filled the pool, or replaced a shared key
		return "The role and settings of " + node + " are unchanged."
	case !isOnlyRole:
		return "Nothing changed: " + node + " has these settings already."
	case *m.MasterCandidate:
		return "Nothing changed: " + node + " is a master candidate already."
	}
	return "Nothing changed: " + node + " is not a master candidate."
}
