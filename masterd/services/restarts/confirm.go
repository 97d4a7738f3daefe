package restarts

import (
	"bytes"
	"crypto/x509"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// There are two kinds of evidence that a service has loaded a changed file of its grant. Either the
// unit's main process started after the change, or a TLS handshake with the address in the grant's
// "check" setting shows the new content.

func (s Service) findRoots() rpc.RootsReport {
	if i := slices.IndexFunc(s.Report.Roots, func(r rpc.RootsReport) bool { return r.Grant == s.Item.Name }); i >= 0 {
		return s.Report.Roots[i]
	}
	return rpc.RootsReport{}
}

func listSubjects(authorities ...state.GrantAuthority) (subjects [][]byte) {
	for _, a := range authorities {
		for _, root := range a.Roots {
			if cert, err := x509.ParseCertificate(root.Cert); err == nil {
				subjects = append(subjects, cert.RawSubject)
			}
		}
	}
	return subjects
}

func hasSubject(list [][]byte, subject []byte) bool {
	return slices.ContainsFunc(list, func(other []byte) bool { return bytes.Equal(other, subject) })
}

// keyIDDigits is the length of the key ID at the end of a root certificate's subject.
const keyIDDigits = 8

// shareAuthority reports whether two certificate subjects belong to the same CA, that is, whether they
// differ at most in their trailing key ID. The comparison can recognize a CA's retired root
// certificates, although the state does not store them.
func shareAuthority(root, subject []byte) bool {
	return len(subject) == len(root) && len(root) > keyIDDigits && bytes.HasPrefix(subject, root[:len(root)-keyIDDigits])
}

// compareRequested checks whether the service trusts exactly the current root certificates of the given
// CA. A TLS server advertises the roots that it trusts when it requests a client certificate. If none
// of the advertised roots is a current or previous root of that CA, the result is PresentsUnknown.
func (s Service) compareRequested(g *state.Grants, authority string) Presented {
	a := g.Authority(authority)
	requested := s.findRoots().Requested
	if a == nil || len(requested) == 0 || s.JudgePresented() == PresentsUnknown {
		return PresentsUnknown
	}

	own := listSubjects(*a)
	isFormer := func(subject []byte) bool {
		isAlike := slices.ContainsFunc(own, func(root []byte) bool { return shareAuthority(root, subject) })
		return isAlike && !hasSubject(own, subject) && !hasSubject(listSubjects(g.Authorities...), subject)
	}
	if slices.ContainsFunc(requested, isFormer) {
		return PresentsEarlier
	}

	switch lacking := slices.DeleteFunc(slices.Clone(own), func(root []byte) bool { return hasSubject(requested, root) }); len(lacking) {
	case len(own):
		return PresentsUnknown
	case 0:
		return PresentsCurrent
	}
	return PresentsEarlier
}

// JudgeRequested determines from the TLS handshake whether the service trusts exactly the current root
// certificates of the given CAs. It returns PresentsUnknown until the unit has been reloaded or
// restarted with those certificates.
func (s Service) JudgeRequested(g *state.Grants, authorities ...string) Presented {
	if len(authorities) == 0 || s.FindUnopened(grants.PartRoots).State == rpc.UnopenedLoading {
		return PresentsUnknown
	}

	result := PresentsCurrent
	for _, name := range authorities {
		switch found := s.compareRequested(g, name); {
		case found == PresentsUnknown || !s.hasCurrentRoots(g, name):
			result = PresentsUnknown
		case found == PresentsEarlier:
			return found
		}
	}
	return result
}

// hasCurrentRoots reports whether the service's ca.pem contains the newest root certificate of the
// given CA, and no retired root certificate.
func (s Service) hasCurrentRoots(g *state.Grants, authority string) bool {
	var published []cluster.Digest
	for _, a := range g.Authorities {
		for _, root := range a.Roots {
			published = append(published, cluster.DigestOf(root.Cert))
		}
	}
	trusted := s.findRoots().Trusted
	hasDropped := slices.ContainsFunc(trusted, func(root cluster.Digest) bool { return !slices.Contains(published, root) })
	return !hasDropped && slices.Contains(trusted, cluster.DigestOf(g.Authority(authority).NewestRoot().Cert))
}

// HasStartedWith reports whether the unit's main process started after the last change to the given
// part of the grant, such as its certificate.
func (s Service) HasStartedWith(part grants.Part) bool {
	return slices.Contains(FindService(s.Report, s.Item.Unit()).Confirmed[s.Item.Name], part)
}

// IsConfirmed reports whether there is evidence that the service has loaded the given part of its
// grant, either from the start time of its process or from a TLS handshake.
func (s Service) IsConfirmed(g *state.Grants, part grants.Part) bool {
	return s.HasStartedWith(part) ||
		(part == grants.PartCertificate && s.JudgePresented() == PresentsCurrent) ||
		(part == grants.PartRoots && s.JudgeRequested(g, s.Item.ListAuthorities()...) == PresentsCurrent)
}

// VerifiesNoPeer reports whether the service is known to need neither ca.pem nor crl.pem. That is the
// case if its certificate is only for a server, and the TLS handshake shows that the server presents
// this certificate and asks for no client certificate. A service with a client certificate may need
// both files to verify other servers.
func (s Service) VerifiesNoPeer() bool {
	isServerOnly := s.Item.Certificate != nil && !slices.Contains(s.Item.Certificate.Use, grants.UseClient)
	return isServerOnly && s.JudgePresented() != PresentsUnknown && s.findRoots().NoClientAuth
}

// ListParts returns the parts of grant i (root certificates, certificate or value) that its service
// must be shown to have loaded. The revocation list is left out, because a TLS handshake does not
// reveal it and a change to it triggers no restart.
func ListParts(i *grants.Item) []grants.Part {
	switch {
	case i.Certificate != nil:
		return []grants.Part{grants.PartRoots, grants.PartCertificate}
	case i.Authority() != "":
		return []grants.Part{grants.PartRoots}
	}
	return []grants.Part{grants.PartValue}
}

// NameParts returns the file names for the given parts of a grant, joined by "and".
func NameParts(parts []grants.Part) string {
	var files []string
	for _, part := range parts {
		files = append(files, part.NameFile())
	}
	return strings.Join(files, " and ")
}

func (s Service) listUnconfirmed(g *state.Grants) []grants.Part {
	if s.Item.Unit() == "" {
		return nil
	}
	return slices.DeleteFunc(ListParts(s.Item), func(part grants.Part) bool {
		return s.IsConfirmed(g, part) || (part == grants.PartRoots && s.VerifiesNoPeer())
	})
}

// IsStopped reports whether a unit is known to have no process.
func IsStopped(u rpc.ServiceReport) bool {
	return u.State == rpc.ServiceStopped || u.State == rpc.ServiceAbsent || u.NoProcess
}

// IsLoading reports whether a reload or restart of the service is pending or in progress. During that
// time, the node does not probe the service with a TLS handshake.
func (s Service) IsLoading() bool {
	return s.FindUnopened(grants.PartCertificate).State == rpc.UnopenedLoading ||
		slices.ContainsFunc(s.Report.Units, func(u rpc.UnitReport) bool { return u.Unit == s.Item.Unit() && !u.Manual })
}

// isCheckUncertain reports whether a TLS handshake with the grant's check address was inconclusive. In
// that case, the port may be serving other files even if the unit was started with the newest ones. A
// port that answers without TLS does not count as inconclusive.
func (s Service) isCheckUncertain() bool {
	files := s.findFiles()
	answersWithoutTLS := files.Unchecked != "" && !files.Unanswered
	return s.Item.Check != "" && s.JudgePresented() == PresentsUnknown && !answersWithoutTLS
}

// JudgeEvidence determines whether the service is using the grant's files that are on its node's disk.
// For a grant without a systemd unit it returns "", unless the grant's TLS check fails or is
// inconclusive.
func (s Service) JudgeEvidence(g *state.Grants) grants.Evidence {
	unit := FindService(s.Report, s.Item.Unit())
	switch {
	case unit.Died || s.ListFindings(g).FindWorst().Rank() >= finding.Warning.Rank():
		return grants.EvidenceFailed
	case IsStopped(unit):
		return grants.EvidenceStopped
	case unit.State == rpc.ServiceUnknown: // the unit may have failed, and another process may answer the handshake
		return grants.EvidenceUnconfirmed
	case len(s.listUnconfirmed(g)) > 0 || s.isCheckUncertain() || s.mayLackRevocation(g):
		return grants.EvidenceUnconfirmed
	case s.Item.Unit() == "":
		return ""
	}
	return grants.EvidenceConfirmed
}

// ListProvable predicts for which parts of the grant, such as the certificate, Rolekey will be able to
// verify that the service has loaded the next change. A part that the service does not need (see
// VerifiesNoPeer) is included.
//
// If the grant's check address answers a TLS handshake, the handshake counts as evidence even while the
// unit is stopped. The reason is that its result can still hold up a CA rotation.
func (s Service) ListProvable(g *state.Grants) []grants.Part {
	unit := FindService(s.Report, s.Item.Unit())
	namesNoRoot := func(authority string) bool { return s.compareRequested(g, authority) == PresentsUnknown }
	switch {
	case s.Item.Restart != "" && len(unit.Confirmed) > 0:
		return ListParts(s.Item)
	case s.JudgePresented() == PresentsUnknown:
		return nil
	case slices.ContainsFunc(s.Item.ListAuthorities(), namesNoRoot) && !s.VerifiesNoPeer():
		return []grants.Part{grants.PartCertificate}
	}
	return ListParts(s.Item)
}

// IsRefuted reports whether the last TLS handshake showed that the running service uses outdated files.
// The argument was is the result for the node's previous report. That result is kept while the node or
// the port does not answer. It is cleared once the unit stops or is confirmed to have loaded its files.
func (s Service) IsRefuted(g *state.Grants, was bool) bool {
	if s.JudgePresented() != PresentsUnknown {
		return s.JudgePresented() == PresentsEarlier || s.JudgeRequested(g, s.Item.ListAuthorities()...) == PresentsEarlier
	}
	return was && !isDown(FindService(s.Report, s.Item.Unit())) && len(s.listUnconfirmed(g)) > 0
}

// ExpectProvable predicts the result of Service.ListProvable from the grant's configuration alone. It
// is used before the node has reported on the service.
func ExpectProvable(i *grants.Item) []grants.Part {
	switch {
	case i.Restart != "":
		return ListParts(i)
	case i.Check != "":
		return []grants.Part{grants.PartCertificate}
	}
	return nil
}

// Observed is the master's latest knowledge about one service, that is, about one grant with a systemd
// unit on one node.
type Observed struct {
	Node     cluster.Name
	Item     *grants.Item
	Evidence grants.Evidence
	Provable []grants.Part // parts of the grant whose loading can be verified; see Service.ListProvable
	Refuted  bool          // true if a TLS handshake showed outdated files; see Service.IsRefuted
}

// AppliesTo reports whether o describes the service of grant i. The administrator may have edited the
// grants since o was recorded. The result is true if i and o.Item have the same name, and the same
// "reload", "restart" and "check" settings.
func (o Observed) AppliesTo(i *grants.Item) bool {
	return o.Item.Name == i.Name && o.Item.Reload == i.Reload && o.Item.Restart == i.Restart && o.Item.Check == i.Check
}
