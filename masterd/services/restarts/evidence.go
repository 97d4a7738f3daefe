package restarts

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Service represents the service that uses one grant on one node, together with that node's latest
// report.
type Service struct {
	Node   *state.Node
	Item   *grants.Item
	Report *rpc.GrantsReport
}

// Presented is the result of a TLS handshake with the address in a grant's "check" setting. It
// indicates whether the service presents its current certificate, or its current root certificates.
type Presented int

// The possible results of a TLS check of a service.
const (
	PresentsUnknown Presented = iota
	PresentsCurrent
	PresentsEarlier // the service presents an older version of the grant's certificate or roots
)

func (s Service) findFiles() rpc.GrantReport {
	if i := slices.IndexFunc(s.Report.Grants, func(g rpc.GrantReport) bool { return g.Name == s.Item.Name }); i >= 0 {
		return s.Report.Grants[i]
	}
	return rpc.GrantReport{}
}

// HasFiles reports whether the grant's files exist on the node and are up to date according to the
// node's own list of grants.
func (s Service) HasFiles() bool {
	files := s.findFiles()
	return files.Name != "" && !files.Missing && !files.Outdated
}

// JudgePresented compares the certificate that the service presents in a TLS handshake with the
// certificate on the node's disk.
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

// FindUnopened looks up one part of the grant, such as the certificate, in the node's list of unopened
// parts. A part is on that list if it has changed and the service is not known to have loaded it since
// the reload. For an unlisted part, the result is the zero value. A zero result is no proof that the
// part was loaded.
func (s Service) FindUnopened(part grants.Part) rpc.UnopenedPart {
	for _, p := range FindService(s.Report, s.Item.Reload).Unopened {
		if p.Grant == s.Item.Name && p.Part == part && (part != grants.PartCertificate || s.JudgePresented() != PresentsCurrent) {
			return p
		}
	}
	return rpc.UnopenedPart{}
}

// NameUnopened returns the names of the grant's files for which the node reports the given state. It
// leaves out files that the service is confirmed to have loaded. It returns "" if no files remain.
func (s Service) NameUnopened(g *state.Grants, want rpc.UnopenedState) string {
	all := []grants.Part{grants.PartRoots, grants.PartCertificate, grants.PartCRL, grants.PartValue}
	return NameParts(slices.DeleteFunc(all, func(part grants.Part) bool { return s.FindUnopened(part).State != want || s.IsConfirmed(g, part) }))
}

// KindService is the kind of a finding's subject that identifies a service, by its unit or grant and
// its node.
const KindService finding.Kind = "service"

// The codes of the findings that Service.ListFindings returns.
const (
	CodeFailed       finding.Code = "service-failed"
	CodeCutOff       finding.Code = "service-cut-off"
	CodeEarlier      finding.Code = "earlier-certificate"
	CodeEarlierRoots finding.Code = "earlier-roots"
	CodeStopped      finding.Code = "service-stopped"
	CodeStale        finding.Code = "reload-ignored"
	CodeUnconfirmed  finding.Code = "reload-unconfirmed"
	CodeUnchecked    finding.Code = "cannot-check"
)

// ListFindings returns a finding for each sign that the service is not using its current files.
// Findings with severity OK describe what could not be determined. The status and verify commands both
// show these findings.
func (s Service) ListFindings(g *state.Grants) (list finding.List) {
	unit := s.Item.Unit()
	add := func(code finding.Code, severity finding.Severity, text string, remedies ...finding.Remedy) {
		list = append(list, finding.Finding{Code: code, Severity: severity, Subjects: finding.AboutNode(s.Node.Name, ""), Text: text, Remedies: remedies})
	}

	if service := FindService(s.Report, unit); service.Failed && !service.Died {
		add(CodeFailed, finding.Error, DescribeDeath(s.Report, unit), finding.RunOnNode(s.Node.Name, FormatStart(s.Report, unit)))
	}
	if authority, at := FindLeftBehind(g, s.Node, s.Item); authority != "" && s.isBehindSince(g, at) {
		add(CodeCutOff, finding.Error,
			fmt.Sprintf("unit %s is cut off: the rotation of authority %s has gone on without it", unit, authority),
			s.AdviseLoading()...)
	}

	switch files, presented := s.findFiles(), s.JudgePresented(); {
	case presented == PresentsEarlier:
		add(CodeEarlier, finding.Error, "the service at "+s.Item.Check+" presents an earlier certificate", s.AdviseLoading()...)
	case presented == PresentsUnknown && files.Presented+files.Unchecked != "":
		add(CodeUnchecked, finding.OK, "cannot check "+s.Item.Check+": "+
			cmp.Or(safetext.Shorten(safetext.Line(files.Unchecked), 200), "it presents no certificate of this grant"))
	}

	if s.JudgeRequested(g, s.Item.ListAuthorities()...) == PresentsEarlier {
		add(CodeEarlierRoots, finding.Error, "the service at "+s.Item.Check+" checks its clients against an earlier ca.pem", s.AdviseLoading()...)
	}
	if files := s.NameUnopened(g, rpc.UnopenedStale); files != "" {
		add(CodeStale, finding.Warning, "unit "+unit+" reads its "+files+" when it starts, but has not done so for its reload", s.AdviseLoading()...)
	}

	switch service, parts := FindService(s.Report, unit), s.listUnconfirmed(g); {
	case service.Failed || service.Died:
	case IsStopped(service):
		add(CodeStopped, finding.OK, DescribeStop(service))
	case !s.HasFiles() || s.IsLoading(): // the callers report missing files and pending reloads themselves
	case len(parts) > 0:
		add(CodeUnconfirmed, finding.OK, "unit "+unit+" is unconfirmed: nothing shows that it uses its newest "+NameParts(parts))
	case s.mayLackRevocation(g):
		add(CodeUnconfirmed, finding.OK, "unit "+unit+" is unconfirmed: nothing shows that it has loaded the last revocation in "+
			grants.CRLFile+"; "+s.describeRevocationProof())
	case service.State == rpc.ServiceUnknown:
		add(CodeUnconfirmed, finding.OK, "unit "+unit+" is unconfirmed: systemd does not say whether it runs")
	}
	return list
}

// DescribeStop returns a human-readable explanation for a unit that has no running process (see
// IsStopped).
func DescribeStop(u rpc.ServiceReport) string {
	how := "is stopped"
	if u.State == rpc.ServiceAbsent {
		how = "is not installed"
	} else if u.NoProcess {
		how = "has no process, so it counts as stopped"
	}
	return "unit " + u.Unit + " " + how + "; if another unit runs the service, name that one in the grant"
}

// AdviseEvidence returns advice on how to configure grant i so that Rolekey can verify that its running
// service loads changes to the given parts.
func AdviseEvidence(i *grants.Item, parts []grants.Part) string {
	const restart = "write restart instead of reload in the grant"
	switch {
	case i.Restart != "":
		return "that needs a unit with a main process"
	case i.Certificate == nil || !slices.Contains(i.Certificate.Use, grants.UseServer):
		return "to change that, " + restart
	case i.Check == "":
		return `to change that, add check = "localhost:PORT" if a port begins with TLS, or ` + restart
	case slices.Contains(parts, grants.PartCertificate):
		return "to change that, let check name a port that presents the certificate, or " + restart
	}
	return "check confirms ca.pem only if the server asks for client certificates. If it needs the file otherwise, " + restart
}

// AdviseLoading returns the remedies for a service that still uses outdated files.
func (s Service) AdviseLoading() []finding.Remedy {
	if s.Item.Unit() == "" || IsStopped(FindService(s.Report, s.Item.Unit())) {
		return []finding.Remedy{finding.GiveAdvice("make the service load its files, and name its unit in the grant")}
	}
	return AdviseRunningUnit(s.Node.Name, s.Item)
}

// AdviseRunningUnit returns the remedies for a running unit that has not loaded its new files. It
// suggests a restart only after safer steps, because a program that fails to reload often cannot start
// either.
func AdviseRunningUnit(node cluster.Name, i *grants.Item) []finding.Remedy {
	unit := safetext.QuoteWord(i.Unit())
	readLog := AdviseLog(node, i.Unit())
	restart := finding.RunOnNode(node, "systemctl try-restart "+unit).WithCondition(RestartCondition)
	if i.Reload == "" {
		return []finding.Remedy{readLog, restart}
	}
	return []finding.Remedy{
		readLog,
		finding.RunOnNode(node, "systemctl reload "+unit).WithCondition("then, when you have corrected them"),
		restart,
		finding.RunInCluster("gnt-cluster grants edit").WithCondition("if only a restart helps, to write restart instead of reload"),
	}
}

// RestartCondition is the caveat for advice to restart a running service. It warns that the service is
// interrupted, and may fail to start again.
const RestartCondition = "if its configuration is good (a restart interrupts the service, which otherwise stays down)"

// AdviseLog returns the advice to read a unit's journal, which the administrator should do before
// reloading or restarting the unit.
func AdviseLog(node cluster.Name, unit string) finding.Remedy {
	return finding.RunOnNode(node, "journalctl --lines=20 --unit="+safetext.QuoteWord(unit)).
		WithCondition("to look for errors, which may also be in the program's own log")
}

// FindLeftBehind finds the last time that a CA rotation advanced without waiting for the service of
// grant i on node n. It returns the CA's name and that time. The name is empty if no such event is
// recorded.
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

// clockSlack is the tolerance for comparing a node's timestamps with the master's. The node's clock may
// be ahead, or the node may have written its files a moment late.
const clockSlack = 10 * time.Second

// isBehindSince reports whether the unit's files changed before the given time, and the unit has still
// not loaded that change.
func (s Service) isBehindSince(g *state.Grants, at time.Time) bool {
	at = at.Add(clockSlack)
	for _, part := range []grants.Part{grants.PartRoots, grants.PartCertificate} {
		if p := s.FindUnopened(part); p.State == rpc.UnopenedStale && p.Since.Before(at) && !s.IsConfirmed(g, part) {
			return true
		}
	}
	return slices.ContainsFunc(s.Report.Units, func(u rpc.UnitReport) bool { return u.Unit == s.Item.Unit() && !u.Manual && u.Since.Before(at) })
}

// CheckDates checks grant i against the master's clock. It returns an error if the grant's certificate
// has expired or is not valid yet, or if a revocation list is not valid yet. The argument ends is the
// certificate's expiry time. The master makes this check because a node with a wrong clock would not
// report the problem.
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
