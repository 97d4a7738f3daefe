package rapi

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// describePeople returns, for each person and grant, the unexpired certificates that the person holds
// and whether the person may fetch another. A person whose grant was revoked stays in the list until
// their last certificate expires.
func describePeople(s *state.State, now time.Time) []wire.PersonGrant {
	held := map[[2]string][]wire.HeldCertificate{}
	for _, p := range s.ListPersonGrants() {
		held[[2]string{p.Person, p.Grant.Name}] = []wire.HeldCertificate{}
	}
	for _, c := range s.ListPersonCertificates() {
		if key := [2]string{c.Person, c.Grant}; now.Before(c.Until) {
			held[key] = append(held[key], describeHeldCertificate(&c))
		}
	}

	var list []wire.PersonGrant
	for key, certificates := range held {
		p := wire.PersonGrant{Person: key[0], Grant: key[1], Certificates: certificates}
		if _, err := s.FindEntitlement(p.Person, p.Grant, now); err != nil {
			p.Problem = readMessage(err)
		} else if err := s.Grants.CheckRevocable(); err != nil {
			p.Problem = readMessage(err)
		}
		list = append(list, p)
	}

	slices.SortFunc(list, func(a, b wire.PersonGrant) int {
		return cmp.Or(cmp.Compare(a.Person, b.Person), cmp.Compare(a.Grant, b.Grant))
	})
	return list
}

// readMessage returns the text of an error without its code and hint.
func readMessage(err error) string {
	if coded, ok := errors.AsType[*cluster.Error](err); ok {
		return coded.Message
	}
	return err.Error()
}

func describeHeldCertificate(c *state.PersonCertificate) wire.HeldCertificate {
	out := wire.HeldCertificate{NotAfter: c.Until, Revoked: !c.Revoked.IsZero()}
	if !c.IsAssumed() {
		out.Serial = c.Serial.String()
	}
	return out
}

// describePeopleFor returns the result of describePeople for a grants status response. It returns nil
// if the caller may not list administrators, or has asked for the status of specific nodes.
func (a *api) describePeopleFor(r *http.Request, s *state.State) []wire.PersonGrant {
	if !getCaller(r).Permission.Allows(cluster.PermissionAdmin) || r.URL.Query().Has("node") {
		return nil
	}
	return describePeople(s, a.now())
}

// addPersonGrants appends each of the given grants to its owner's entry in the list of people.
func addPersonGrants(list []wire.Person, held []wire.PersonGrant) {
	for _, p := range held {
		if i := slices.IndexFunc(list, func(d wire.Person) bool { return d.Name == p.Person }); i >= 0 {
			list[i].Grants = append(list[i].Grants, p)
		}
	}
}

// followRevokedPeople is called after a change was committed without a job. The argument before is the
// state prior to that change. If the change has revoked people's certificates, followRevokedPeople
// submits a job that waits for the nodes to apply the revocation, and returns the job's ID together
// with warnings. Otherwise it returns nil.
func (a *api) followRevokedPeople(r *http.Request, before *state.State) *wire.PeopleRevoked {
	after, err := a.b.State()
	if err != nil {
		return nil // the nodes apply a committed revocation even without the job
	}
	plan := wire.GrantsPlan{Warnings: ops.WarnOfRevokedPeople(before, after)}
	if len(plan.Warnings) == 0 {
		return nil
	}
	a.followGrants(r, &plan, true)
	return &wire.PeopleRevoked{Warnings: plan.Warnings, Job: plan.Job}
}
