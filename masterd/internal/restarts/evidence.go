package restarts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Service is one grant on one node, with the node's report.
type Service struct {
	Node   *state.Node
	Item   *grants.Item
	Report *rpc.GrantsReport
}

// Presented says which certificate a service with the key check presents.
type Presented int

// The results of a check.
const (
	PresentsUnknown Presented = iota
	PresentsCurrent
	PresentsEarlier // of the same grant
)

func (s Service) findFiles() rpc.GrantReport {
	if i := slices.IndexFunc(s.Report.Grants, func(g rpc.GrantReport) bool { return g.Name == s.Item.Name }); i >= 0 {
		return s.Report.Grants[i]
	}
	return rpc.GrantReport{}
}

// JudgePresented compares the certificate that the service presents with that on the disk.
func (s Service) JudgePresented() Presented {
	files := s.findFiles()
	if files.Presented == "" || s.Item.Check == "" {
		return PresentsUnknown
	}
	switch issue := s.Node.FindIssue(s.Item.Name, files.Presented); {
	case files.Presented == files.Serial:
	case issue == 0:
		return PresentsUnknown
	case issue < s.Node.FindIssue(s.Item.Name, files.Serial):
		return PresentsEarlier
	}
	return PresentsCurrent
}

// FindUnopened returns what the node says about a part. Its state is empty if the unit has confirmed it.
func (s Service) FindUnopened(part grants.Part) rpc.UnopenedPart {
	for _, p := range FindService(s.Report, s.Item.Reload).Unopened {
		if p.Grant == s.Item.Name && p.Part == part && (part != grants.PartCertificate || s.JudgePresented() != PresentsCurrent) {
			return p
		}
	}
	return rpc.UnopenedPart{}
}

// NameUnopened names the files whose parts are in a state, or returns "".
func (s Service) NameUnopened(state rpc.UnopenedState) string {
	var files []string
	for _, part := range []grants.Part{grants.PartRoots, grants.PartCertificate, grants.PartCRL, grants.PartValue} {
		if s.FindUnopened(part).State == state {
			files = append(files, part.NameFile())
		}
	}
	return strings.Join(files, " and ")
}

// The codes of what ListFindings returns.
const (
	CodeFailed      finding.Code = "service-failed"
	CodeCutOff      finding.Code = "service-cut-off"
	CodeEarlier     finding.Code = "earlier-certificate"
	CodeStale       finding.Code = "reload-ignored"
	CodeUnconfirmed finding.Code = "reload-unconfirmed"
	CodeUnchecked   finding.Code = "cannot-check"
)

// ListFindings says what speaks against the service using its files. Findings with the severity OK say
// what is not known. Status and verify show the same ones.
func (s Service) ListFindings(g *state.Grants) (list finding.List) {
	unit := s.Item.Unit()
	add := func(code finding.Code, severity finding.Severity, text string, remedies ...finding.Remedy) {
		list = append(list, finding.Finding{Code: code, Severity: severity, Subjects: finding.AboutNode(s.Node.Name, ""), Text: text, Remedies: remedies})
	}
	if service := FindService(s.Report, unit); service.Failed && !service.Died {
		add(CodeFailed, finding.Error, DescribeDeath(s.Report, unit), finding.RunOnNode(s.Node.Name, FormatStart(s.Report, unit)))
	}
	if authority, at := FindLeftBehind(g, s.Node, s.Item); authority != "" && s.isBehindSince(at) {
		add(CodeCutOff, finding.Error, fmt.Sprintf("unit %s is cut off: the rotation of authority %s has gone on without it", unit, authority), s.adviseRestart()...)
	}
	switch files, presented := s.findFiles(), s.JudgePresented(); {
	case presented == PresentsEarlier:
		add(CodeEarlier, finding.Error, "the service at "+s.Item.Check+" presents an earlier certificate", s.adviseRestart()...)
	case presented == PresentsUnknown && files.Presented+files.Unchecked != "":
		add(CodeUnchecked, finding.OK, "cannot check "+s.Item.Check+": "+cmp.Or(safetext.Shorten(safetext.Line(files.Unchecked), 200), "it presents no certificate of this grant"))
	}
	if files := s.NameUnopened(rpc.UnopenedStale); files != "" {
		add(CodeStale, finding.Warning, "unit "+unit+" reads its "+files+" when it starts, but has not done so for its reload", s.adviseRestart()...)
	}
	if files := s.NameUnopened(rpc.UnopenedUnconfirmed); files != "" {
		add(CodeUnconfirmed, finding.OK, "unit "+unit+" is unconfirmed: it has not opened its new "+files+" since its reload")
	}
	return list
}

func (s Service) adviseRestart() []finding.Remedy {
	if s.Item.Unit() == "" {
		return []finding.Remedy{finding.GiveAdvice("restart the service, and name its unit in the grant")}
	}
	list := []finding.Remedy{finding.RunOnNode(s.Node.Name, "systemctl try-restart "+finding.QuoteWord(s.Item.Unit()))}
	if s.Item.Reload != "" {
		list = append(list, finding.RunInCluster("gnt-cluster grants edit").WithCondition("to write restart instead of reload"))
	}
	return list
}

// FindLeftBehind returns the authority whose last rotation has gone on without a service, and when.
func FindLeftBehind(g *state.Grants, n *state.Node, i *grants.Item) (authority string, at time.Time) {
	for _, a := range g.Authorities {
		for _, l := range a.LeftBehind {
			if l.Node == n.UUID && l.Grant == i.Name && l.Time.After(at) {
				authority, at = a.Name, l.Time
			}
		}
	}
	return authority, at
}

// clockSlack allows for a node whose clock is ahead, or that writes its files a moment late.
const clockSlack = 10 * time.Second

// isBehindSince reports whether the unit still lacks a change from before that time.
func (s Service) isBehindSince(at time.Time) bool {
	at = at.Add(clockSlack)
	for _, part := range []grants.Part{grants.PartRoots, grants.PartCertificate} {
		if p := s.FindUnopened(part); p.State == rpc.UnopenedStale && p.Since.Before(at) {
			return true
		}
	}
	return slices.ContainsFunc(s.Report.Units, func(u rpc.UnitReport) bool { return u.Unit == s.Item.Unit() && !u.Manual && u.Since.Before(at) })
}

// CheckDates fails if the item's revocation lists, or its certificate with this end, are not valid by
// the master's clock. A node with a wrong clock or an older release does not report that.
func CheckDates(g *state.Grants, i *grants.Item, ends, now time.Time) error {
	for _, name := range i.ListAuthorities() {
		if a := g.Authority(name); a != nil && a.Updated.Sub(now) > grants.Backdate {
			return fmt.Errorf("the revocation list of authority %s is not yet valid: it was made at %s, and the master's clock shows %s",
				name, a.Updated.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
		}
	}
	if i.Certificate == nil || ends.IsZero() {
		return nil
	}
	begins := ends.Add(-i.Certificate.Lifetime() - grants.Backdate)
	if now.Before(begins) || now.After(ends) {
		return fmt.Errorf("its certificate is valid from %s to %s, and the master's clock shows %s",
			begins.UTC().Format(time.RFC3339), ends.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	return nil
}
