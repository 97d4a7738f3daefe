package inspect

import (
	"cmp"
	"context"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/cli/core"
)

// oldPage is the JSON of the web status page in releases up to 0.3.0. It is the fallback for masters of
// those releases, which do not serve /2/status.
type oldPage struct {
	Cluster  cluster.Name
	Master   *struct{ Name cluster.Name }
	Leads    bool
	Level    string
	Headline string
	Problems []oldProblem
	Nodes    []struct {
		Role  cluster.Role
		Level finding.Severity
	}
	Verify *struct {
		Time     time.Time
		OK       bool
		Findings []oldProblem
	}
	Remaining     []struct{} // nil if the master's release does not track remaining access
	MoreRemaining int        `json:"more_remaining"`
}

type oldProblem struct {
	Level                finding.Severity
	Text, Detail, Remedy string
}

// fetchOldStatus gets the status from a master that does not serve /2/status, by reading its web status
// page. It requests /2/info first, because error responses from the status page carry no error code.
func fetchOldStatus(ctx context.Context, a *core.App) (s wire.Status, err error) {
	var page oldPage
	if err = a.Client.Get(ctx, "/2/info", nil); err == nil {
		err = a.Client.Get(ctx, "/ui/status", &page)
	}

	switch {
	case cluster.CodeOf(err) == cluster.CodeNotFound:
		return s, cluster.Errorf(cluster.CodeUnavailable, "the master daemon's release has no status").WithHint("use gnt-cluster verify")
	case err != nil:
		return s, err
	case page.Master == nil:
		return s, errNoMajority
	case !page.Leads:
		return s, apiclient.NotMasterError(string(page.Master.Name))
	}
	return page.convertToStatus(), nil
}

func (p *oldPage) convertToStatus() wire.Status {
	s := wire.Status{
		Level:    finding.Severity(p.Level),
		Headline: p.Headline,
		Findings: p.listFindings(),
		Cluster:  p.Cluster,
		Master:   p.Master.Name,
		Nodes:    len(p.Nodes),
	}

	if p.Level == "partial" {
		s.Level = finding.Unknown
	}
	if len(s.Findings) > 0 {
		s.Level = append(finding.List{{Severity: s.Level}}, s.Findings...).FindWorst()
		s.Headline = "The cluster needs attention."
	}

	for _, n := range p.Nodes {
		if n.Role.Candidate() {
			s.Candidates++
		}
		if n.Level == finding.OK {
			s.Healthy++
		}
	}

	if p.Remaining != nil {
		s.Remaining = new(len(p.Remaining) + p.MoreRemaining)
	}
	if p.Verify != nil {
		s.Verified = p.Verify.Time
	}
	return s
}

// listFindings converts the problems on an older master's status page to findings. It adds two things
// that the page's overall status ignores. One is the warnings of the last verify, if that verify
// passed. The other is a finding if the master's release does not track remaining access.
func (p *oldPage) listFindings() finding.List {
	problems := p.Problems
	list := finding.List{}
	if p.Verify != nil && p.Verify.OK {
		for _, problem := range p.Verify.Findings {
			problem.Text += " (last verify)"
			if problem.Level == finding.Warning {
				problems = append(problems, problem)
			}
		}
	}

	if p.Remaining == nil {
		problems = append(problems, oldProblem{Level: finding.Unknown, Text: "the master's release does not track remaining access", Remedy: "upgrade it"})
	}

	for _, problem := range problems {
		list = append(list, finding.Finding{
			Code:     "reported-by-old-master",
			Severity: problem.Level,
			Text:     strings.TrimRight(problem.Text+" "+problem.Detail, ". "),
			Remedies: []finding.Remedy{finding.GiveAdvice(cmp.Or(problem.Remedy, "gnt-cluster verify says more"))},
		})
	}
	return list
}
