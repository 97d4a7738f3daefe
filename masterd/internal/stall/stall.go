// Package stall describes a cluster whose changes have stopped although a majority of its voters
// answers, usually because their disks are full or broken. Unlike an election, such a stall lasts until
// somebody repairs a voter. Status, /readyz and the refusals of commands show the same Report.
package stall

import (
	"context"
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/masterd/internal/redact"
)

// Code is the code of the finding about a stall.
const Code finding.Code = "changes-stopped"

const summary = "changes have stopped, including removals, because no majority of the voters stores and signs them"

// Report describes a stall. It does not change after it was made.
type Report struct {
	Master   cluster.Name     // empty: no master is in office
	Voters   string           // a line that describes each voter, for authenticated callers only
	Remedies []finding.Remedy // the safest first; none needs a commit, or quotes a node
}

// Error marks a refusal that a stall has caused. Its code is no_quorum.
type Error struct{ error }

// Unwrap returns the refusal as it is shown.
func (e Error) Unwrap() error { return e.error }

// AsFinding returns the finding of the status.
func (r *Report) AsFinding() finding.Finding {
	return finding.Finding{Code: Code, Severity: finding.Error, Text: summary + ". " + r.Voters, Remedies: r.Remedies}
}

// Summarize states the stall and its remedies, without the description of the voters.
func (r *Report) Summarize() string { return summary + "; " + r.FormatRemedies() }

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

// Refuse returns the refusal for an authenticated caller. outcome says what has become of the
// request, and may be empty.
func (r *Report) Refuse(outcome string) error {
	text := summary
	if outcome != "" {
		text += "; " + outcome
	}

	e := cluster.Errorf(cluster.CodeNoQuorum, "%s. %s", text, r.Voters).WithHint("%s", r.FormatRemedies())
	e.Node = string(r.Master)
	return Error{e}
}

// RefuseWait returns the refusal for an authenticated caller who waits for a job.
func (r *Report) RefuseWait(job int64) error {
	return r.Refuse(fmt.Sprintf("job %d has not finished, and may still run later", job))
}

// RefuseAnybody returns a refusal that names the voters only if the caller turns out to be authenticated.
func (r *Report) RefuseAnybody() error {
	return Error{&redact.DetailedError{
		Public: cluster.Errorf(cluster.CodeNoQuorum, summary).WithHint("gnt-cluster status on a master candidate names the remedies"),
		Describe: func(context.Context) redact.Details {
			return redact.Details{Text: ". " + r.Voters, Hint: r.FormatRemedies()}
		},
	}}
}
