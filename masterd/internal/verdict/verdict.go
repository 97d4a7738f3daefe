// Package verdict says whether all is well with a cluster, and if not, what to do. It joins the
// master's assessment with the findings of the last verify. The status page and gnt-cluster status
// display the verdict, and decide nothing of their own.
package verdict

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/internal/redact"
)

const codeExpired finding.Code = "service-certificates-expired"

// Verdict is the state of a cluster as a whole.
type Verdict struct {
	Level    finding.Severity
	Headline string       // names no person
	Findings finding.List // one for each cause, the most urgent first
	Verify   *Verify      // nil: nobody has verified the cluster
	Expiry   *Expiry      // nil: no node has a certificate for a service
	Services grants.ServiceCounts
}

// Expiry says whose certificates for services expire next.
type Expiry struct {
	Node cluster.Name
	At   time.Time
}

// Judge returns the verdict for callers with the permission admin, and that for all others, which
// has the same level and headline but says nothing about people.
func Judge(h *health.Assessment) (whole, public Verdict) {
	whole = Verdict{Verify: findLastVerify(h), Expiry: findNextExpiry(h.State)}
	access := groupFindings(listRemaining(h))
	nodes := groupFindings(append(listConditions(h), compareReleases(h)...))
	others := groupFindings(listClusterFindings(h, whole.Expiry))
	times := groupFindings(slices.Clone(h.Clocks)) // first, because a wrong clock causes other findings
	counts, services := judgeServices(h.Services, h.GrantFaults)
	whole.Services = counts
	others = append(others, groupFindings(services)...)

	public = whole
	whole.Findings = slices.Concat(times, nodes, access, others) // a node's condition is often why access remains
	public.Findings = slices.Concat(times, hideDetails(nodes), hideHolders(access), others)
	if ganeti := listGanetiFindings(h); len(ganeti) > 0 {
		whole.Findings = append(whole.Findings, ganeti...)
		public.Findings = append(public.Findings, redact.NewFilter(h.State).HideInFindings(ganeti)...)
	}

	if v := whole.Verify; v != nil {
		public.Verify = new(*v)
		public.Verify.Open = hideDetails(redact.NewFilter(h.State).HideInFindings(v.Open))
		whole.Findings = append(whole.Findings, v.Open...)
		public.Findings = append(public.Findings, public.Verify.Open...)
	}

	if h.Stall != nil {
		whole.Findings = addStall(whole.Findings, *h.Stall)
		public.Findings = addStall(public.Findings, *h.Stall)
	}

	whole.Findings = sortFindings(whole.Findings)
	public.Findings = sortFindings(public.Findings)
	whole.Level, whole.Headline = summarizeFindings(h, whole.Findings, describeDoubts(h, whole.Services))
	public.Level, public.Headline = whole.Level, whole.Headline
	return whole, public
}

// groupFindings groups by cause. Outside a job, a finding is advisory if it needs no attention.
func groupFindings(list finding.List) finding.List {
	for i, f := range list {
		list[i].Advisory = f.Severity.Rank() <= finding.Busy.Rank()
	}
	return list.GroupByCause()
}

// sortFindings puts the most urgent first. The result is never nil, so that JSON has a list.
func sortFindings(list finding.List) finding.List {
	slices.SortStableFunc(list, func(a, b finding.Finding) int { return rankFinding(b) - rankFinding(a) })
	return append(finding.List{}, list...)
}

// rankFinding puts a fork above all else, because the master's own state may then be wrong.
func rankFinding(f finding.Finding) int {
	if health.Condition(f.Code) == health.Fork {
		return finding.Error.Rank() + 1
	}
	return f.Severity.Rank()
}

func listRemaining(h *health.Assessment) (list finding.List) {
	entries := h.Remaining.OmitReason(remaining.KnownRoot) // the rotation stands for it
	list = entries.ListFindings()
	for i, e := range entries {
		list[i].Severity = health.RateRemaining(e)
	}
	return list
}

// listConditions leaves out that a candidate knows nothing of the nodes; the headline says so.
func listConditions(h *health.Assessment) (list finding.List) {
	found := map[health.Condition]finding.List{}
	for _, n := range h.Nodes {
		for _, f := range n.Findings {
			if c := health.Condition(f.Code); c != health.Healthy && (h.Leads || c != health.Unknown) {
				found[c] = append(found[c], f)
			}
		}
	}
	delete(found, health.WrongClock) // Judge lists the findings about clocks together
	for _, d := range health.Descriptions() {
		list = append(list, found[d.Condition]...)
	}
	return list
}

// listClusterFindings returns findings that have no word from a node or about a person.
func listClusterFindings(h *health.Assessment, next *Expiry) (list finding.List) {
	if h.Returned > 0 {
		list = append(list, finding.Finding{
			Code:     health.CodeReturned,
			Severity: finding.Error,
			Text:     "a recovery gave back access that had been revoked; root must confirm or remove it",
			Remedies: []finding.Remedy{finding.RunInCluster("gnt-cluster verify").WithCondition("to list it")},
		})
	}
	if next != nil && next.At.Before(h.Now) {
		list = append(list, finding.Finding{
			Code:     codeExpired,
			Severity: finding.Error,
			Subjects: finding.AboutNode(next.Node, ""),
			Text:     "its certificates for services have expired",
			Remedies: []finding.Remedy{finding.RunInCluster("gnt-cluster verify").WithCondition("to find the cause")},
		})
	}
	for _, r := range h.Rotations {
		list = append(list, health.DescribeRotation(r, h.Now))
	}
	return append(list, h.CheckRAPICertificate()...)
}
