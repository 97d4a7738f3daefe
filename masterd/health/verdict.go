package health

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/redact"
)

// The code in verdict*.go decides whether a cluster is healthy and, if not, what the administrator
// should do. It combines the master's health assessment with the findings of the last gnt-cluster
// verify. The status page and gnt-cluster status only display the result.

const codeExpired finding.Code = "service-certificates-expired"

// Verdict summarizes the health of the whole cluster.
type Verdict struct {
	Level    finding.Severity
	Headline string         // a one-line summary that never contains a person's name
	Findings finding.List   // one finding for each cause, most urgent first
	Verify   *LastVerify    // result of the last gnt-cluster verify; nil if there is none
	Expiry   *ServiceExpiry // next expiry of service certificates; nil if no node has any
	Services grants.ServiceCounts
}

// ServiceExpiry identifies the node whose service certificates expire next, and when they do.
type ServiceExpiry struct {
	Node cluster.Name
	At   time.Time
}

// JudgeCluster returns two versions of the cluster's verdict. whole is for callers with the admin permission.
// public is for all other callers; it has the same level and headline, but no information about people.
func JudgeCluster(h *Assessment) (whole, public Verdict) {
	whole = Verdict{Verify: findLastVerify(h), Expiry: findNextExpiry(h.State)}
	access := groupFindings(listRemaining(h))
	nodes := groupFindings(slices.Concat(listConditions(h), listAuditFindings(h), compareReleases(h)))
	others := groupFindings(listClusterFindings(h, whole.Expiry))
	times := groupFindings(slices.Clone(h.Clocks)) // listed first, because a wrong clock causes other problems
	counts, services := judgeServices(h.Services, h.GrantFaults)
	whole.Services = counts
	others = append(others, groupFindings(services)...)

	public = whole
	// List problems of nodes before remaining access, because they are often its cause.
	whole.Findings = slices.Concat(times, nodes, access, others)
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
	whole.Level, whole.Headline = summarizeFindings(h, whole.Findings, listCaveats(h, whole.Services), listReminders(h, whole.Verify))
	public.Level, public.Headline = whole.Level, whole.Headline
	return whole, public
}

// groupFindings merges the findings that have the same cause. It first sets each finding's Advisory
// flag from the severity. Outside jobs, that flag means that a finding needs no attention.
func groupFindings(list finding.List) finding.List {
	for i, f := range list {
		list[i].Advisory = f.Severity.Rank() <= finding.Busy.Rank()
	}
	return list.GroupByCause()
}

// sortFindings sorts list with the most urgent findings first. The result is never nil, so that it is
// encoded as a JSON array rather than null.
func sortFindings(list finding.List) finding.List {
	slices.SortStableFunc(list, func(a, b finding.Finding) int { return rankFinding(b) - rankFinding(a) })
	return append(finding.List{}, list...)
}

// rankFinding returns the sort rank of f; higher is more urgent. A fork in the history of maps outranks
// every other finding, because the master's own state may then be wrong.
func rankFinding(f finding.Finding) int {
	if Condition(f.Code) == Fork {
		return finding.Error.Rank() + 1
	}
	return f.Severity.Rank()
}

func listRemaining(h *Assessment) (list finding.List) {
	// Omit exposed CA keys, which the finding about the CA's rotation already covers.
	for _, e := range h.Remaining.OmitReason(remaining.KnownRoot) {
		f := e.AsFinding()
		if e.IsAwaited {
			f = e.AsProgress()
		}
		f.Severity = RateRemaining(e)
		list = append(list, f)
	}
	return list
}

// listConditions returns the findings about nodes that are not healthy. If this node is not the master,
// it omits nodes whose condition is unknown, because the headline already explains why.
func listConditions(h *Assessment) (list finding.List) {
	found := map[Condition]finding.List{}
	for _, n := range h.Nodes {
		for _, f := range n.Findings {
			if c := Condition(f.Code); c != Healthy && (h.Leads || c != Unknown) {
				found[c] = append(found[c], f)
			}
		}
	}

	delete(found, WrongClock) // Judge lists the findings about clocks together
	for _, d := range Descriptions() {
		list = append(list, found[d.Condition]...)
	}
	return list
}

// listClusterFindings returns findings about the cluster that need no redaction, because they contain
// no text from nodes and nothing about people.
func listClusterFindings(h *Assessment, next *ServiceExpiry) (list finding.List) {
	if h.Returned > 0 {
		list = append(list, finding.Finding{
			Code:     CodeReturned,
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
		list = append(list, DescribeRotation(r, h.Now))
	}
	return slices.Concat(list, h.CheckRAPICertificate(), WarnOfNoRecipient(h.State, h.Now))
}
