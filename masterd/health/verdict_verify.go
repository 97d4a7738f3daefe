package health

import (
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/internal/safetext"
)

const (
	codeVerifyFailed finding.Code = "verify-failed"
	codeNodeTime     finding.Code = "ENODETIME"
	codeClusterCert  finding.Code = "ECLUSTERCERT"
)

// maxVerifyLead is how far in the future a verify job's end time may lie. Beyond that, its findings
// about certificate expiry are ignored as the result of a wrong clock.
const maxVerifyLead = 24 * time.Hour

// LastVerify is the result of the last gnt-cluster verify job that ran to completion.
type LastVerify struct {
	Job     int64
	Time    time.Time
	OK      bool
	Summary string

	// Open lists the errors and warnings of this job and earlier ones that may still apply. It omits
	// problems that the master monitors continuously.
	Open finding.List

	// missed lists the nodes that the job could not check, and that the next job could.
	missed []string
}

func findLastVerify(h *Assessment) *LastVerify {
	r := h.State.FindLastVerify()
	if r == nil {
		return nil
	}

	v := &LastVerify{Job: r.Job, Time: r.End, OK: r.OK, Summary: "its report is archived", missed: listMissed(r, h)}
	var remedies []finding.Remedy
	if h.State.Jobs[r.Job] != nil {
		showJob := fmt.Sprintf("gnt-job info %d", r.Job)
		v.Summary = "see " + showJob
		remedies = append(remedies, finding.RunInCluster(showJob).WithCondition("to read them"))
	}
	for _, f := range r.Findings.SelectCode(textform.CodeVerifySummary) {
		v.Summary = safetext.Line(f.Text) + "."
	}

	open := listOpen(r, h.State)
	if !v.OK && r.Findings.FindWorst() != finding.Error {
		open = append(open, openFinding{Finding: finding.Finding{
			Code:     codeVerifyFailed,
			Severity: finding.Error,
			Text:     "there were errors, which may be resolved by now",
			Remedies: remedies,
		}})
	}

	open = slices.DeleteFunc(open, func(f openFinding) bool {
		misdated := f.Code == codeClusterCert && r.End.Sub(h.Now) > maxVerifyLead
		hasExpired := f.Until != nil && f.Until.Before(h.Now)
		return misdated || hasExpired || isWatched(f.Finding, h)
	})
	v.Open = describeOpen(open)
	return v
}

// isWatched reports whether the master's continuous health assessment h supersedes f, a finding of
// verify. A finding about sshd is superseded only while h shows the same problem, because verify checks
// sshd more thoroughly than the master does.
func isWatched(f finding.Finding, h *Assessment) bool {
	if c := Condition(f.Code); c == SSHDRefuses || c == CannotWrite {
		return f.Omitted == 0 && !slices.ContainsFunc(f.ListNames(finding.KindNode), func(name string) bool {
			n := h.State.NodeByName(cluster.Name(name))
			return n == nil || !h.FindNode(n.UUID).Has(c)
		})
	}

	if f.Code == codeNodeTime {
		return areClocksKnown(f, h)
	}
	return IsMonitored(f)
}

// areClocksKnown reports whether the master has a clock reading for every node that finding f may
// concern. The reading of a node that has not answered this master is missing.
func areClocksKnown(f finding.Finding, h *Assessment) bool {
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
