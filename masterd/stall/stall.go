package stall

import (
	"context"
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/redact"
)

// This file describes a stall: the cluster cannot commit changes although a majority of its voters
// answers. Usually their disks are full or broken. The other cause is a feature level that is too low
// for this release, at which the master is parked. Unlike an election, a stall lasts until somebody
// removes its cause. The cluster status, /readyz and the errors of commands all show the same Report.

// Code is the finding code for a cluster that has stopped committing changes.
const Code finding.Code = "changes-stopped"

const (
	summary       = "changes have stopped, including removals, because no majority of the voters stores and signs them"
	parkedSummary = "changes have stopped, including removals, until the feature level rises"
)

// Report describes why the cluster has stopped committing changes, and how to repair it. It is
// immutable.
type Report struct {
	Master cluster.Name // the current master; empty if there is none
	Voters string       // a line that describes each voter, for authenticated callers only
	// Parked says why the master is parked, for authenticated callers only. It is empty if the stall has
	// another cause. Otherwise Master and Voters are empty.
	Parked string
	// Remedies lists the ways to repair the cluster, safest first. They work without a raft commit, and
	// contain no text supplied by a node.
	Remedies []finding.Remedy
}

// AdviseDeny returns the remedy that revokes a person's access while changes have stopped.
func AdviseDeny() finding.Remedy {
	return finding.GiveAdvice("run noded deny NAME on each node").WithCondition("to lock a person out meanwhile")
}

// describe returns the kind of the stall, and the details that only authenticated callers may see.
func (r *Report) describe() (text, details string) {
	if r.Parked != "" {
		return parkedSummary, r.Parked
	}
	return summary, r.Voters
}

// Error wraps the error for a request that was refused because the cluster cannot commit changes. Its
// error code is no_quorum.
type Error struct{ error }

// Unwrap returns the underlying error, which is the one shown to the user.
func (e Error) Unwrap() error { return e.error }

// AsFinding returns the report as a finding for the cluster status.
func (r *Report) AsFinding() finding.Finding {
	text, details := r.describe()
	return finding.Finding{Code: Code, Severity: finding.Error, Text: text + ". " + details, Remedies: r.Remedies}
}

// Summarize returns a short description of the stall and its remedies, without the details about the
// voters.
func (r *Report) Summarize() string {
	if r.Parked != "" { // the remedies name nodes
		return parkedSummary + "; gnt-cluster status on the master names the remedies"
	}
	return summary + "; " + r.FormatRemedies()
}

// FormatRemedies returns the remedies as one line.
func (r *Report) FormatRemedies() string {
	var steps []string
	for _, remedy := range r.Remedies {
		step := remedy.Command + remedy.Advice
		if use := remedy.DescribeUse(); use != "" {
			step = use + ": " + step
		}
		steps = append(steps, step)
	}
	return strings.Join(steps, "; ")
}

// Refuse returns the error with which to reject an authenticated caller's request during the stall.
// outcome describes what has happened to the request, and may be empty.
//
// A parked master commits nothing of a request, and a retry does not help. So its error is no Error, and
// has the code conflict.
func (r *Report) Refuse(outcome string) error {
	text, details := r.describe()
	if outcome != "" {
		text += "; " + outcome
	}

	e := cluster.Errorf(cluster.CodeNoQuorum, "%s. %s", text, details).WithHint("%s", r.FormatRemedies())
	if r.Parked != "" {
		e.Code = cluster.CodeConflict
		return e
	}
	e.Node = string(r.Master)
	return Error{e}
}

// RefuseWait returns the error for an authenticated caller who is waiting for a job that the stall
// keeps from finishing.
func (r *Report) RefuseWait(job int64) error {
	return r.Refuse(fmt.Sprintf("job %d has not finished, and may still run later", job))
}

// RefuseAnybody returns the error for a caller who may not be authenticated. The details about the
// voters are revealed only to authenticated callers, through redact.RevealDetails.
func (r *Report) RefuseAnybody() error {
	return Error{&redact.DetailedError{
		Public: cluster.Errorf(cluster.CodeNoQuorum, summary).WithHint("gnt-cluster status on a master candidate names the remedies"),
		Describe: func(context.Context) redact.Details {
			return redact.Details{Text: ". " + r.Voters, Hint: r.FormatRemedies()}
		},
	}}
}
