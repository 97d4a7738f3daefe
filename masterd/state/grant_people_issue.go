package state

import (
	"errors"
	"maps"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/grants"
)

// Limits on the certificates issued to people. Each certificate costs a commit, a record, and perhaps
// an entry in a revocation list. The counts are computed from the replicated state, so a change of
// master does not reset them.
const (
	MaxPersonGrants       = 512 // pairs of a person and a grant; each pair adds a hash to the roster's index
	MaxPersonCertificates = 64  // valid certificates per person and grant
	MaxPersonIssues       = 60  // certificates issued to one person within personIssueWindow
	personIssueWindow     = time.Minute
)

// maxCommitDelay is how much time may lie between the date of a certificate and its commit.
const maxCommitDelay = time.Minute

// PersonIssue records a certificate of a person. The certificate leaves the master only after
// the commit, so that every one can be revoked.
type PersonIssue struct {
	Certificate PersonCertificate `json:"certificate"`
}

func (c *PersonIssue) level() int { return LevelServices }

func (c *PersonIssue) apply(d *draft) error {
	cert := &c.Certificate
	e, err := d.FindEntitlement(cert.Person, cert.Grant, d.now)
	if err != nil {
		return err
	}

	if err := d.checkPersonIssue(&e, cert); err != nil {
		return err
	}
	if err := d.checkPersonLimits(cert); err != nil {
		return err
	}

	d.ownGrants()
	d.Grants.People = append(d.prunePeople(), d.addKeep(*cert))
	return nil
}

// addKeep fills in c.Keep for a certificate that is being issued, and returns c. The field holds the
// certificate's expiry as a value of RunningTime.Total, which does not depend on the wall clock.
func (s *State) addKeep(c PersonCertificate) PersonCertificate {
	c.Keep = s.computeKeep(c.Until.Sub(c.Issued))
	return c
}

// prunePeople returns a copy of d.Grants.People without the certificates that have certainly expired.
func (d *draft) prunePeople() []PersonCertificate {
	return selectRecords(d.Grants.People, func(c PersonCertificate) bool { return !d.mayPrune(c.Until, c.Keep, d.now) })
}

// CheckRevocable returns an error if a newly issued certificate could not be revoked later. That is the
// case while g.Held is set: the state was recovered from old data, and the nodes keep their current
// revocation lists instead of receiving new ones.
func (g *Grants) CheckRevocable() error {
	if g.Held.IsZero() {
		return nil
	}
	return cluster.Errorf(cluster.CodeUnavailable,
		"since a recovery it is not sure which certificates were revoked; people get none until the authorities are replaced").
		WithHint("on the master: gnt-cluster grants status")
}

// checkPersonIssue checks that the record c is well formed, and that e, the person's entitlement at the
// time of the commit, still allows the certificate.
func (d *draft) checkPersonIssue(e *Entitlement, c *PersonCertificate) error {
	planned := e.PlanCertificate(c.Issued)
	isTaken := slices.ContainsFunc(d.Grants.People, func(o PersonCertificate) bool { return o.Serial == c.Serial })
	switch {
	case !c.isWellFormed() || c.IsAssumed() || isTaken || !c.Revoked.IsZero():
		return badFormat("the record of a certificate of %s is not well formed, or its serial number is taken", c.Person)
	case !e.allows(c) || c.Authority != planned.Authority || c.Root != planned.Root || c.Until.After(planned.Until):
		return cluster.Errorf(cluster.CodeUnavailable, "grant %s or the access of %s was changed meanwhile", c.Grant, c.Person)
	case d.now.Sub(c.Issued).Abs() > maxCommitDelay || !d.now.Before(c.Until):
		return cluster.Errorf(cluster.CodeUnavailable, "the master's clock has changed while it issued a certificate")
	}
	return d.Grants.CheckRevocable()
}

// checkPersonLimits refuses the certificate next if its holder has reached MaxPersonCertificates or
// MaxPersonIssues.
func (d *draft) checkPersonLimits(next *PersonCertificate) error {
	var ends []time.Time
	recent := 0
	for _, c := range d.Grants.People {
		if c.Person != next.Person || c.IsAssumed() {
			continue
		}

		isNotYetValid := d.FeatureLevel >= clocks.Level && c.Issued.Sub(d.now) > grants.Backdate
		if c.Grant == next.Grant && c.IsValid(d.now) && !isNotYetValid {
			ends = append(ends, c.Until)
		}
		if d.now.Sub(c.Issued).Abs() < personIssueWindow {
			recent++
		}
	}

	switch {
	case len(ends) >= MaxPersonCertificates:
		first := slices.MinFunc(ends, time.Time.Compare).Format(time.RFC3339)
		return cluster.Errorf(cluster.CodeBusy,
			"%s has %d valid certificates of grant %s, which is the limit; the first expires at %s",
			next.Person, len(ends), next.Grant, first).
			WithHint("keep a certificate until it is due, as --kubectl does. To revoke all of them, "+
				"on the master: gnt-cluster admin modify %s --csr FILE", next.Person)
	case recent >= MaxPersonIssues:
		return cluster.Errorf(cluster.CodeBusy,
			"%s got %d certificates within a minute, which is the limit", next.Person, recent).
			WithHint("try again in a minute")
	}
	return nil
}

// followPeople revokes the certificates that people are not entitled to any more. It examines the
// resulting state and not the command, so it covers every way of removing access.
func (d *draft) followPeople() error {
	if n := len(d.ListPersonGrants()); n > MaxPersonGrants {
		return cluster.Errorf(cluster.CodeTooLarge, "the grants name people %d times, the limit is %d", n, MaxPersonGrants)
	}
	if len(d.Grants.People) == 0 {
		return nil
	}

	people := d.prunePeople()
	lost := map[string][]Revoked{} // newly revoked certificates, by CA name
	for i := range people {
		c := &people[i]
		if !c.Revoked.IsZero() || d.mayHold(c) {
			continue
		}
		c.Revoked = d.now
		if !c.IsAssumed() {
			lost[c.Authority] = append(lost[c.Authority], Revoked{c.Serial, c.Until, c.Keep})
		}
	}

	d.ownGrants()
	d.Grants.People = people
	for _, authority := range slices.Sorted(maps.Keys(lost)) {
		d.revoke(authority, lost[authority])
	}
	return nil
}

// mayHold reports whether the holder of certificate c is still entitled to the certificate. The check
// normally uses the command's timestamp. If c has expired by that timestamp, the check uses the time at
// which c was issued. This keeps a clock that is far ahead from causing a revocation.
func (d *draft) mayHold(c *PersonCertificate) bool {
	at := d.now
	if !at.Before(c.Until) {
		at = c.Issued
	}
	e, err := d.FindEntitlement(c.Person, c.Grant, at)
	return err == nil && e.allows(c)
}

// ListRevokedSince returns the certificates of people that were revoked between the given earlier state
// and s. It considers only certificates that both states record.
func (s *State) ListRevokedSince(before *State) []PersonCertificate {
	valid := map[PersonCertificate]bool{}
	for _, c := range before.ListPersonCertificates() {
		valid[c] = c.Revoked.IsZero()
	}
	for _, a := range before.Grants.ListDormant() {
		for _, c := range a.People {
			valid[c] = c.Revoked.IsZero()
		}
	}

	return selectRecords(s.ListPersonCertificates(), func(c PersonCertificate) bool {
		isRevoked := !c.Revoked.IsZero()
		c.Revoked = time.Time{}
		return isRevoked && valid[c]
	})
}

func (c *PersonCertificate) isWellFormed() bool {
	return candmap.CheckPersonName(c.Person) == nil && validTime(c.Issued) && validTime(c.Until) && c.Issued.Before(c.Until) &&
		(c.Revoked.IsZero() || validTime(c.Revoked))
}

// checkPeople validates the records of people's certificates in a decoded snapshot.
func (s *State) checkPeople() error {
	isBad := func(c PersonCertificate) bool { return !c.isWellFormed() || s.FeatureLevel < LevelServices }
	if slices.ContainsFunc(s.ListPersonCertificates(), isBad) {
		return errors.New("the record of a person's certificate is not well formed")
	}
	return nil
}
