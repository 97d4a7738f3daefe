package state

import (
	"encoding/json"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// PersonCertificate is a certificate that a person got by a grant. The state keeps it until it
// ends, also if it is revoked: programs that read no revocation list accept it that long.
type PersonCertificate struct {
	Person    string `json:"person"`
	Grant     string `json:"grant"`
	Authority string `json:"authority"`
	// Serial is zero in a record that stands for the certificates which a recovered state may lack.
	Serial  grants.Serial  `json:"serial,omitzero"`
	Root    cluster.Digest `json:"root"`  // of the certificate that signed it
	Login   cluster.Digest `json:"login"` // of the administrator's certificate that asked for it
	Terms   cluster.Digest `json:"terms"` // see PersonGrant
	Issued  time.Time      `json:"issued"`
	Until   time.Time      `json:"until"`
	Keep    time.Duration  `json:"keep,omitempty"` // Until, measured in the time for which the cluster has run
	Revoked time.Time      `json:"revoked,omitzero"`
}

// IsAssumed reports whether the record stands for certificates whose serial numbers are not known.
func (c *PersonCertificate) IsAssumed() bool { return c.Serial == grants.Serial{} }

// IsValid reports whether the certificate has neither ended nor been revoked.
func (c *PersonCertificate) IsValid(now time.Time) bool {
	return c.Revoked.IsZero() && now.Before(c.Until)
}

// PersonGrant is a grant for one of the people whom it names.
type PersonGrant struct {
	Person string
	Grant  *grants.Grant
}

// DigestTerms identifies what the certificates allow: their authority and subject.
func (p PersonGrant) DigestTerms() cluster.Digest {
	c := p.Grant.Certificate
	subject := c.ResolveSubject(p.Person)
	text, _ := json.Marshal(slices.Concat( // strings marshal
		[]string{"rolekey person grant", p.Person, p.Grant.Name, c.Authority, subject.CommonName},
		slices.Sorted(slices.Values(subject.Organizations))))
	return cluster.DigestOf(text)
}

// ListPersonGrants returns each grant for people once for each person whom it names.
func (s *State) ListPersonGrants() (list []PersonGrant) {
	if s.Grants == nil {
		return nil
	}
	for i := range s.Grants.Config.Grants {
		g := &s.Grants.Config.Grants[i]
		for _, name := range g.ListPeople() {
			list = append(list, PersonGrant{name, g})
		}
	}
	return list
}

// ListPersonCertificates returns the certificates of people, oldest first. Some may have ended.
// Do not modify the list.
func (s *State) ListPersonCertificates() []PersonCertificate {
	if s.Grants == nil {
		return nil
	}
	return s.Grants.People
}

// Entitlement is what a person may get by a grant.
type Entitlement struct {
	PersonGrant
	Authority *GrantAuthority
	Login     cluster.Digest // of the administrator's certificate
	Ends      time.Time      // of the person's access to the remote API, in whole seconds
}

// FindEntitlement returns what a person may get by a grant, or why that is nothing.
func (s *State) FindEntitlement(person, grant string, now time.Time) (Entitlement, error) {
	p, named := s.findPersonGrant(person, grant)
	login := s.RAPI.AdminNamed(person)
	switch {
	case !named:
		return Entitlement{}, cluster.Errorf(cluster.CodeForbidden, "there is no grant %.80q for %.64s", grant, person).
			WithHint("root on the master adds %q to the key to of a grant: gnt-cluster grants edit", grants.ToAdmin+person)
	case login == nil:
		return Entitlement{}, cluster.Errorf(cluster.CodeForbidden, "%s has no administrator's certificate", person).
			WithHint("gnt-cluster admin add %s --csr FILE", person)
	case s.IsCertificateSuspended(person, now) || s.isGrantSuspended(p):
		return Entitlement{}, cluster.Errorf(cluster.CodeForbidden, "grant %s is suspended for %s since a recovery", grant, person).
			WithHint("on the master: gnt-cluster suspended")
	}
	e := Entitlement{p, s.Grants.Authority(p.Grant.Certificate.Authority), login.Digest, s.findAccessEnd(login)}
	if !now.Before(e.Ends) {
		return Entitlement{}, cluster.Errorf(cluster.CodeForbidden, "the access of %s expired at %s", person, e.Ends.Format(time.RFC3339)).
			WithHint("gnt-cluster admin show %s", person)
	}
	return e, nil
}

func (s *State) findPersonGrant(person, grant string) (_ PersonGrant, named bool) {
	if s.Grants == nil {
		return PersonGrant{}, false
	}
	g := s.Grants.Config.Grant(grant)
	return PersonGrant{person, g}, g != nil && slices.Contains(g.To, grants.ToAdmin+person)
}

// findAccessEnd returns when the remote API stops accepting an administrator's certificate.
func (s *State) findAccessEnd(login *RAPIAdmin) time.Time {
	end := login.NotAfter
	if a := s.Admin(login.Name); a != nil && isEarlierEnd(a.Until, end) {
		end = a.Until
	}
	for _, r := range s.ListSuspended(HolderPerson, login.Name) {
		if r.Kind == ReturnedUntil && isEarlierEnd(r.Until, end) {
			end = r.Until
		}
	}
	return end.UTC().Truncate(time.Second)
}

// PlanCertificate returns the record of a certificate that is issued now, without a serial number.
func (e *Entitlement) PlanCertificate(now time.Time) PersonCertificate {
	issued := now.UTC().Truncate(time.Second)
	until := issued.Add(e.Grant.Certificate.Lifetime())
	if e.Ends.Before(until) {
		until = e.Ends
	}
	return PersonCertificate{
		Person:    e.Person,
		Grant:     e.Grant.Name,
		Authority: e.Authority.Name,
		Root:      cluster.DigestOf(e.Authority.Roots[0].Cert),
		Login:     e.Login,
		Terms:     e.DigestTerms(),
		Issued:    issued,
		Until:     until,
	}
}

// allows reports whether the person may hold a certificate.
func (e *Entitlement) allows(c *PersonCertificate) bool {
	return c.Login == e.Login && c.Terms == e.DigestTerms() && !c.Until.After(e.Ends)
}

// findPeopleEnd returns when the last certificate ends that was issued to a person.
func (g *Grants) findPeopleEnd() (last time.Time) {
	if g == nil {
		return last
	}
	for _, c := range g.People {
		if c.Until.After(last) {
			last = c.Until
		}
	}
	return last
}
