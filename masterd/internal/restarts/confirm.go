package restarts

import (
	"bytes"
	"crypto/x509"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Two things confirm that a service uses a part of its grant: a main process that started after the
// part changed, and the handshake of the key check.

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

// keyIDDigits is the length of the key's ID that ends the subject of a root.
const keyIDDigits = 8

// shareAuthority reports whether a subject differs from that of a root only in the key's ID. The state
// does not remember dropped roots.
func shareAuthority(root, subject []byte) bool {
	return len(subject) == len(root) && len(root) > keyIDDigits && bytes.HasPrefix(subject, root[:len(root)-keyIDDigits])
}

// compareRequested compares the roots that the server names in its certificate request with those of
// an authority. The result is unknown if it names no present or former root of that authority.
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

// JudgeRequested says whether the server accepts exactly the present roots of the authorities. That is
// unknown until the unit was reloaded or restarted with them.
func (s Service) JudgeRequested(g *state.Grants, authorities ...string) Presented {
	if len(authorities) == 0 || s.FindUnopened(grants.PartRoots).State == rpc.UnopenedLoading {
		return PresentsUnknown
	}
	result := PresentsCurrent
	for _, name := range authorities {
		switch found := s.compareRequested(g, name); {
		case found == PresentsUnknown || !s.hasPresentRoots(g, name):
			result = PresentsUnknown
		case found == PresentsEarlier:
			return found
		}
	}
	return result
}

// hasPresentRoots reports whether ca.pem has the newest root of an authority, and no dropped root.
func (s Service) hasPresentRoots(g *state.Grants, authority string) bool {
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

// HasStartedWith reports whether the unit's main process started after the last change of a part.
func (s Service) HasStartedWith(part grants.Part) bool {
	return slices.Contains(FindService(s.Report, s.Item.Unit()).Confirmed[s.Item.Name], part)
}

// IsConfirmed reports whether there is evidence that the service uses a part.
func (s Service) IsConfirmed(g *state.Grants, part grants.Part) bool {
	return s.HasStartedWith(part) ||
		(part == grants.PartCertificate && s.JudgePresented() == PresentsCurrent) ||
		(part == grants.PartRoots && s.JudgeRequested(g, s.Item.ListAuthorities()...) == PresentsCurrent)
}

// ListParts returns the parts of a grant that its service must confirm. The revocation list is not
// among them, because no handshake shows it and its change restarts nothing.
func ListParts(i *grants.Item) []grants.Part {
	switch {
	case i.Certificate != nil:
		return []grants.Part{grants.PartRoots, grants.PartCertificate}
	case i.Authority() != "":
		return []grants.Part{grants.PartRoots}
	}
	return []grants.Part{grants.PartValue}
}

// NameParts names the files of some parts.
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
	return slices.DeleteFunc(ListParts(s.Item), func(part grants.Part) bool { return s.IsConfirmed(g, part) })
}

// IsStopped reports whether a unit is known to have no process.
func IsStopped(u rpc.ServiceReport) bool {
	return u.State == rpc.ServiceStopped || u.State == rpc.ServiceAbsent || u.NoProcess
}

// IsLoading reports whether a reload or restart is due or under way. The node then makes no handshake.
func (s Service) IsLoading() bool {
	return s.FindUnopened(grants.PartCertificate).State == rpc.UnopenedLoading ||
		slices.ContainsFunc(s.Report.Units, func(u rpc.UnitReport) bool { return u.Unit == s.Item.Unit() && !u.Manual })
}

// isCheckInDoubt reports whether the port may serve with other files, although the unit has started
// with the newest. One that answers without TLS raises no such doubt.
func (s Service) isCheckInDoubt() bool {
	files := s.findFiles()
	answersWithoutTLS := files.Unchecked != "" && !files.Unanswered
	return s.Item.Check != "" && s.JudgePresented() == PresentsUnknown && !answersWithoutTLS
}

// JudgeEvidence says whether the service uses the files on its node's disk. It returns "" for a grant
// without a unit, unless its check fails.
func (s Service) JudgeEvidence(g *state.Grants) grants.Evidence {
	unit := FindService(s.Report, s.Item.Unit())
	switch {
	case unit.Died || s.ListFindings(g).FindWorst().Rank() >= finding.Warning.Rank():
		return grants.EvidenceFailed
	case IsStopped(unit):
		return grants.EvidenceStopped
	case len(s.listUnconfirmed(g)) > 0 || s.isCheckInDoubt() || s.mayLackRevocation(g):
		return grants.EvidenceUnconfirmed
	case s.Item.Unit() == "":
		return ""
	}
	return grants.EvidenceConfirmed
}

// ListProvable returns the parts whose next change the service can be expected to confirm. A port
// that answers counts even if the unit is stopped, because its handshake holds a rotation.
func (s Service) ListProvable(g *state.Grants) []grants.Part {
	unit := FindService(s.Report, s.Item.Unit())
	namesNoRoot := func(authority string) bool { return s.compareRequested(g, authority) == PresentsUnknown }
	switch {
	case s.Item.Restart != "" && len(unit.Confirmed) > 0:
		return ListParts(s.Item)
	case s.JudgePresented() == PresentsUnknown:
		return nil
	case slices.ContainsFunc(s.Item.ListAuthorities(), namesNoRoot):
		return []grants.Part{grants.PartCertificate}
	}
	return ListParts(s.Item)
}

// IsRefuted reports whether the last handshake with the running process showed former files. was is the
// result for the report before, which stands while the node or the port gives no answer.
func (s Service) IsRefuted(g *state.Grants, was bool) bool {
	if s.JudgePresented() != PresentsUnknown {
		return s.JudgePresented() == PresentsEarlier || s.JudgeRequested(g, s.Item.ListAuthorities()...) == PresentsEarlier
	}
	return was && !IsStopped(FindService(s.Report, s.Item.Unit())) && len(s.listUnconfirmed(g)) > 0
}

// ExpectProvable is ListProvable for a service that no node has reported.
func ExpectProvable(i *grants.Item) []grants.Part {
	switch {
	case i.Restart != "":
		return ListParts(i)
	case i.Check != "":
		return []grants.Part{grants.PartCertificate}
	}
	return nil
}

// Observed is what the master last learned about a grant with a unit on one node.
type Observed struct {
	Node     cluster.Name
	Item     *grants.Item
	Evidence grants.Evidence
	Provable []grants.Part // see Service.ListProvable
	Refuted  bool          // see Service.IsRefuted
}

// AppliesTo reports whether a grant has the name, the unit and the check that were observed.
func (o Observed) AppliesTo(i *grants.Item) bool {
	return o.Item.Name == i.Name && o.Item.Reload == i.Reload && o.Item.Restart == i.Restart && o.Item.Check == i.Check
}
