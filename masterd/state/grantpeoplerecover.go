package state

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/candmap"
)

// No node gets a grant for people, so the roster has a hash for each person and grant instead. By
// these an older state finds out which grants were taken away or changed since.

func (p PersonGrant) computeHash() []byte {
	terms := p.DigestTerms()
	return terms[:candmap.MarkSize]
}

// formatValue returns Returned.Value: the name of the grant, a colon, and the digest of its terms.
func (p PersonGrant) formatValue() string { return p.Grant.Name + ":" + p.DigestTerms().String() }

// nameGrant returns the name of a grant for people that has returned.
func (r *Returned) nameGrant() string {
	name, _, _ := strings.Cut(r.Value, ":")
	return name
}

func (s *State) isGrantSuspended(p PersonGrant) bool {
	return slices.ContainsFunc(s.ListSuspended(HolderPerson, p.Person), func(r Returned) bool {
		return r.Kind == ReturnedPersonGrant && r.Value == p.formatValue()
	})
}

// joinGrantHashes returns the hashes of the grants for people that are not suspended.
func (s *State) joinGrantHashes() (hashes []byte) {
	for _, p := range s.ListPersonGrants() {
		if !s.isGrantSuspended(p) {
			hashes = append(hashes, p.computeHash()...)
		}
	}
	return hashes
}

// listRestoredGrants returns the grants for people as a recovery restores them.
func (s *State) listRestoredGrants() (out []Returned) {
	for _, p := range s.ListPersonGrants() {
		out = append(out, Returned{Kind: ReturnedPersonGrant, Name: p.Person, Value: p.formatValue(), Marks: p.computeHash()})
	}
	return out
}

// identifyPersonGrant is identify for a grant for people.
func (s *State) identifyPersonGrant(r *Returned) string {
	p, named := s.findPersonGrant(r.Name, r.nameGrant())
	if !named || (s.Admin(r.Name) == nil && s.RAPI.AdminNamed(r.Name) == nil) {
		return ""
	}
	return p.formatValue()
}

func (r *Returned) describePersonGrant() string {
	status := "it is suspended"
	if !r.IsSuspended() {
		status = "it is not suspended, because " + r.Spared
	}
	return fmt.Sprintf("map %s did not give the grant %s, or with another subject or authority; the recovery undid that, and %s", r.Map, r.nameGrant(), status)
}

// suspendUnconfirmedGrants suspends the grants for people that a newer map does not confirm.
func (d *draft) suspendUnconfirmedGrants(newest *candmap.Map, known hashSet) {
	open := indexReturned(d.ListReturned())
	for _, r := range d.listRestoredGrants() {
		if _, isOpen := open[r.id()]; isOpen || known.hasAny(r.Marks) {
			continue
		}
		if d.Recovered == nil {
			d.Recovered = new(Recovered) // recordRecovery completes it
		}
		r.Map = newest.At()
		r.Marks = nil
		next := d.copyRecovered()
		next.Returned = append(next.Returned, r)
	}
}

// assumePersonIssues returns the grants with a record for the certificates that each person may
// have got since this state. An issue makes no map, so a recovery cannot know of them.
func (s *State) assumePersonIssues(now time.Time) *Grants {
	g := *s.Grants
	g.People = slices.Clip(g.People)
	for _, p := range s.ListPersonGrants() {
		if e, err := s.FindEntitlement(p.Person, p.Grant.Name, now); err == nil {
			g.People = append(g.People, s.addKeep(e.PlanCertificate(now)))
		}
	}
	return &g
}
