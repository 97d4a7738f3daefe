package verdict

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/internal/safetext"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

const (
	codeVerifyFailed finding.Code = "verify-failed"
	codeNodeTime     finding.Code = "ENODETIME"
	codeClusterCert  finding.Code = "ECLUSTERCERT"
)

// maxVerifyLead is how far in the future a verify job's end time may lie. Beyond that, its findings
// about certificate expiry are ignored as the result of a wrong clock.
const maxVerifyLead = 24 * time.Hour

// Verify is the result of the last gnt-cluster verify job that ran to completion.
type Verify struct {
	Job     int64
	Time    time.Time
	OK      bool
	Summary string

	// Open lists the job's errors and warnings that may still apply. It omits problems that the master
	// monitors continuously.
	Open finding.List

	// missed lists the nodes that the job could not check, and that the next job could.
	missed []string
}

func findLastVerify(h *health.Assessment) *Verify {
	r := h.State.FindLastVerify()
	if r == nil {
		return nil
	}

	v := &Verify{Job: r.Job, Time: r.End, OK: r.OK, Summary: "its report is archived", missed: listMissed(r, h)}
	remedies := []finding.Remedy{finding.RunInCluster("gnt-cluster verify").WithCondition("to check again")}
	if h.State.Jobs[r.Job] != nil {
		showJob := fmt.Sprintf("gnt-job info %d", r.Job)
		v.Summary = "see " + showJob
		remedies = append(remedies, finding.RunInCluster(showJob).WithCondition("to read them"))
	}

	found := r.Findings
	if !v.OK && found.FindWorst() != finding.Error {
		found = append(slices.Clip(found), finding.Finding{
			Code:     codeVerifyFailed,
			Severity: finding.Error,
			Text:     "there were errors, which may be resolved by now",
			Remedies: remedies,
		})
	}

	removed := listDeparted(r, h.State)
	for _, f := range found {
		repaired := v.OK && f.Severity == finding.Error
		misdated := f.Code == codeClusterCert && r.End.Sub(h.Now) > maxVerifyLead
		if f.Code == textform.CodeVerifySummary {
			v.Summary = safetext.Line(f.Text) + "."
		} else if f.Severity.Rank() > finding.Busy.Rank() && !repaired && !misdated && !isWatched(f, h) && !isOver(f, h.Now, removed) {
			f.Text += " (last verify)"
			v.Open = append(v.Open, f)
		}
	}

	v.Open = groupFindings(v.Open)
	return v
}

// isWatched reports whether the master's continuous health assessment h supersedes f, a finding of the
// last verify job. A finding about sshd is superseded only while h shows the same problem, because
// verify checks sshd more thoroughly than the master does.
func isWatched(f finding.Finding, h *health.Assessment) bool {
	if c := health.Condition(f.Code); c == health.SSHDRefuses || c == health.CannotWrite {
		return f.Omitted == 0 && !slices.ContainsFunc(f.ListNames(finding.KindNode), func(name string) bool {
			n := h.State.NodeByName(cluster.Name(name))
			return n == nil || !h.FindNode(n.UUID).Has(c)
		})
	}

	if f.Code == codeNodeTime {
		return areClocksKnown(f, h)
	}
	if slices.Contains(wire.GanetiCodes, wire.GanetiCode(f.Code)) || hasWatchedRemedy(f) {
		return true
	}
	family, _, _ := strings.Cut(string(f.Code), "-")
	return health.IsCondition(f.Code) || f.Code == health.CodeRotation || f.Code == health.CodeReturned || family == "remaining"
}

// hasWatchedRemedy reports whether f is about unaccepted SSH host keys or about the custom certificate
// of the remote API. The finding's code does not show this: verify uses the same codes for other
// problems, and released codes cannot change. The function therefore compares f's remedies with those
// that package health gives for the two problems.
func hasWatchedRemedy(f finding.Finding) bool {
	watched := health.AdviseRAPICertificate()
	for _, name := range f.ListNames(finding.KindNode) {
		n := &state.Node{Name: cluster.Name(name)}
		watched = slices.Concat(watched, health.NewHostKeys.ListRemedies(n), health.WrongHostKeys.ListRemedies(n))
	}
	return slices.ContainsFunc(f.Remedies, func(r finding.Remedy) bool { return slices.Contains(watched, r) })
}

// areClocksKnown reports whether the master has a clock reading for every node that finding f may
// concern. Readings can be missing because nodes that run release 0.4.0 report their time only during a
// verify job.
func areClocksKnown(f finding.Finding, h *health.Assessment) bool {
	names := f.ListNames(finding.KindNode)
	isAboutAll := len(names) == 0 || f.Omitted > 0
	if isAboutAll {
		for _, n := range h.State.Nodes {
			if n.Joined && !n.Flags.Offline {
				names = append(names, string(n.Name))
			}
		}
	}

	return !slices.ContainsFunc(names, func(name string) bool {
		n := h.State.NodeByName(cluster.Name(name))
		if n == nil {
			return true
		}
		_, known := h.FindReading(n)
		return !known
	})
}

// isOver reports whether a finding has expired, or is only about nodes that have been removed.
func isOver(f finding.Finding, now time.Time, removed []string) bool {
	nodes := f.ListNames(finding.KindNode)
	isMember := func(node string) bool { return !slices.Contains(removed, node) }
	return (f.Until != nil && f.Until.Before(now)) || (len(nodes) > 0 && f.Omitted == 0 && !slices.ContainsFunc(nodes, isMember))
}
