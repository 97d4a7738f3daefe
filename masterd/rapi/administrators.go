package rapi

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/sshkeys"
)

// administrators lists everybody who has any access, by name.
func (a *api) administrators(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	list := []wire.Person{}
	for _, d := range s.RAPI.Admins {
		list = append(list, wire.Person{Name: d.Name, Permission: &d.Permission, Digest: &d.Digest, NotAfter: &d.NotAfter, Changed: d.Changed})
	}
	for i := range s.Admins {
		at, found := slices.BinarySearchFunc(list, s.Admins[i].Name, func(d wire.Person, name string) int { return strings.Compare(d.Name, name) })
		if !found {
			list = slices.Insert(list, at, wire.Person{Name: s.Admins[i].Name})
		}
		addAccess(s, &s.Admins[i], &list[at])
	}
	return list, nil
}

// addAccess adds what the record of a person says.
func addAccess(s *state.State, p *state.Admin, d *wire.Person) {
	for _, k := range p.SSH {
		fingerprint := sshkeys.Fingerprint(k)
		d.SSH = append(d.SSH, wire.PersonKey{SSHKey: k, Fingerprint: fingerprint, Comment: p.Comments[fingerprint]})
	}
	d.From, d.Recipient = s.Origins(p), p.Recipient
	if !p.Until.IsZero() {
		d.Until = &p.Until
	}
	if p.Changed.After(d.Changed) {
		d.Changed = p.Changed
	}
}

// setAdministrator issues a certificate for the key in the request. The previous
// certificate of that administrator is refused from then on.
func (a *api) setAdministrator(r *http.Request) (any, error) {
	var body wire.AdministratorSet
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	name, now := mux.Vars(r)["name"], a.now()
	if err := s.CheckNewAdminName(name); err != nil {
		return nil, err
	}
	csr, err := pki.ParseCSR(body.CSR)
	if err != nil {
		return nil, badRequest(fmt.Sprintf("The certificate request cannot be used: %v", err))
	}
	ca, err := pki.ParseCA(s.CA.Cert, s.CA.Key)
	if err != nil {
		return nil, err
	}
	life := pki.ConvertAdminDays(body.Days)
	if p := s.Admin(name); p != nil && !p.Until.IsZero() {
		life = min(life, p.Until.Sub(now))
	}
	der, err := ca.IssueAdmin(name, csr.PublicKey, now, life)
	if err != nil {
		return nil, badRequest(err.Error())
	}
	cert, err := pki.ParseCertDER(der)
	if err != nil {
		return nil, err
	}
	change := state.RAPIAdminChange{Name: name, Permission: body.Permission, Digest: cluster.DigestOf(der), NotAfter: cert.NotAfter.UTC()}
	if err := a.change(r, state.KindRAPIAdmin, change); err != nil {
		return nil, err
	}
	if flag(r, flagDryRun) {
		der = nil
	}
	issued := state.RAPIAdmin{Name: name, Permission: change.Permission, Digest: change.Digest, NotAfter: change.NotAfter, Changed: now.UTC()}
	return wire.AdministratorCert{Administrator: wire.Administrator(issued), Certificate: der, CA: s.CA.Cert}, nil
}

// removeAdministrator removes all access of a person. Below state.LevelPeople people have
// only certificates.
func (a *api) removeAdministrator(r *http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	name := mux.Vars(r)["name"]
	if s.FeatureLevel < state.LevelPeople {
		return nil, a.change(r, state.KindRAPIAdmin, state.RAPIAdminChange{Name: name})
	}
	if last := s.LastKeys(name, nil, a.now()); len(last) > 0 && !flag(r, flagForce) {
		return nil, cluster.Errorf(cluster.CodeConflict, "%.64s has the last %s of the cluster's administrators", name, strings.Join(last, " and the last ")).
			WithHint("first give one to another person: gnt-cluster admin add NAME --ssh-key FILE --recipient KEY")
	}
	return nil, a.change(r, state.KindAdmin, state.AdminChange{Name: name})
}

// accessOf has the members of opcode.ClusterAdmin that are not in the body of a request.
type accessOf struct {
	Name   string `json:"name"`
	Remove bool   `json:"remove,omitempty"`
	Force  bool   `json:"force,omitempty"`
}

// changeAccess submits a job that changes the access of a person.
func (a *api) changeAccess(r *http.Request) (any, error) {
	var body wire.AdministratorAccess
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	return a.submitAccess(r, false, body)
}

// removeAccess submits a job that removes all access of a person.
func (a *api) removeAccess(r *http.Request) (any, error) { return a.submitAccess(r, true) }

func (a *api) submitAccess(r *http.Request, remove bool, objects ...any) (any, error) {
	if err := onlyLocal(r); err != nil {
		return nil, err
	}
	of := accessOf{Name: mux.Vars(r)["name"], Remove: remove, Force: flag(r, flagForce)}
	if err := state.CheckRAPIName(of.Name); err != nil {
		return nil, badRequest(err.Error())
	}
	return a.submit(r, state.LevelPeople, opcode.ClusterAdmin, of.Name, append(objects, of)...)
}
