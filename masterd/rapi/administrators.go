package rapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/gorilla/mux"

	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/sshkeys"
)

// listAdministrators returns all administrators, whatever kind of access they have, sorted by name.
func (a *api) listAdministrators(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}

	list := []wire.Person{}
	for _, d := range s.RAPI.Admins {
		list = append(list, wire.Person{Name: d.Name, Permission: &d.Permission, Digest: &d.Digest, NotAfter: &d.NotAfter, Changed: d.Changed})
	}

	counts := s.CountNodes(a.now())
	for i := range s.Admins {
		at, found := slices.BinarySearchFunc(list, s.Admins[i].Name, func(d wire.Person, name string) int { return strings.Compare(d.Name, name) })
		if !found {
			list = slices.Insert(list, at, wire.Person{Name: s.Admins[i].Name})
		}
		addAccess(s, &s.Admins[i], &list[at])
		if count := counts[s.Admins[i].Name]; len(s.Admins[i].SSH) > 0 {
			list[at].NodeCount, list[at].ExcludedCount = &count.Open, count.Excluded
		}
	}

	for i := range list {
		list[i].Suspended = listSuspendedKinds(s, list[i].Name)
	}
	addPersonGrants(list, describePeople(s, a.now()))
	return list, nil
}

// addAccess copies the SSH keys, access restrictions and recipient key of administrator p into the
// response object d.
func addAccess(s *state.State, p *state.Admin, d *wire.Person) {
	for _, k := range p.SSH {
		fingerprint := sshkeys.Fingerprint(k)
		d.SSH = append(d.SSH, wire.PersonKey{SSHKey: k, Fingerprint: fingerprint, Comment: p.Comments[fingerprint], KeyOptions: p.Options.Find(k)})
	}

	d.From = s.Origins(p)
	d.On = s.ListSelectors(p.Scope)
	d.Recipient = p.Recipient
	if !p.Until.IsZero() {
		d.Until = &p.Until
	}
	if p.Changed.After(d.Changed) {
		d.Changed = p.Changed
	}
}

// setAdministrator issues an administrator a client certificate for the public key in the request. That
// administrator's previous certificate is refused from then on.
func (a *api) setAdministrator(r *http.Request) (any, error) {
	var body wire.AdministratorSet
	if err := decodeBody(r, &body); err != nil {
		return nil, err
	}

	s, err := a.b.State()
	if err != nil {
		return nil, err
	}

	c, out, err := ops.PlanAdminCertificate(s, mux.Vars(r)["name"], body, a.now())
	if err != nil {
		return nil, err
	}

	if _, err := a.changeLogin(r, state.FormatCertificateActor(out.Name), c); err != nil {
		return nil, err
	}

	if hasFlag(r, flagDryRun) {
		out.Certificate = nil
	}
	out.Revoked = a.followRevokedPeople(r, s)
	out.Expired = a.describeEndedAccess(s)
	return out, nil
}

// changeAccess submits a job that changes the access of a person.
func (a *api) changeAccess(r *http.Request) (any, error) {
	var req ops.AdminRequest
	if err := decodeBody(r, &req.AdministratorAccess); err != nil {
		return nil, err
	}
	return a.submitAccess(r, req)
}

// removeAccess submits a job that removes all access of a person.
func (a *api) removeAccess(r *http.Request) (any, error) {
	return a.submitAccess(r, ops.AdminRequest{Remove: true})
}

// submitAccess fills in req with the administrator's name from the URL path and the flags from the
// query, and submits it as a job.
func (a *api) submitAccess(r *http.Request, req ops.AdminRequest) (any, error) {
	req.Name = mux.Vars(r)["name"]
	req.Force = hasFlag(r, flagForce)
	req.Closing = opcode.Closing{UnmanagedToo: hasFlag(r, flagUnmanagedToo), KillProcesses: hasFlag(r, flagKillProcesses)}
	if err := state.CheckRAPIName(req.Name); err != nil {
		return nil, badRequest(err.Error())
	}
	return submitJob(a, r, ops.ClusterAdmin, req)
}
