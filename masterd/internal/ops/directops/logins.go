package directops

import (
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/internal/losses"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/pki"
)

// IssueAdminCertificate returns a certificate for the remote API in DER, and the change that makes
// the API accept it. It expires with the person's access, unless until is zero.
func IssueAdminCertificate(s *state.State, name string, req wire.AdministratorSet, until, now time.Time) (change state.RAPIAdminChange, der []byte, err error) {
	csr, err := pki.ParseCSR(req.CSR)
	if err != nil {
		return change, nil, ops.RefuseInput("The certificate request cannot be used: %v", err)
	}
	ca, err := pki.ParseCA(s.CA.Cert, s.CA.Key)
	if err != nil {
		return change, nil, err
	}
	life := pki.ConvertAdminDays(req.Days)
	if !until.IsZero() {
		life = min(life, until.Sub(now))
	}
	if der, err = ca.IssueAdmin(name, csr.PublicKey, now, life); err != nil {
		return change, nil, ops.RefuseInput("%v", err)
	}
	cert, err := pki.ParseCertDER(der)
	if err != nil {
		return change, nil, err
	}
	return state.RAPIAdminChange{Name: name, Permission: req.Permission, Digest: cluster.DigestOf(der), NotAfter: cert.NotAfter.UTC()}, der, nil
}

// PlanAdminCertificate plans a certificate that replaces a person's previous one, and returns the
// answer to the request.
func PlanAdminCertificate(s *state.State, name string, req wire.AdministratorSet, now time.Time) (c ops.Command, out wire.AdministratorCert, err error) {
	if err := s.CheckNewAdminName(name); err != nil {
		return c, out, err
	}
	if err := s.Admin(name).CheckScopedPowers(req.Permission); err != nil {
		return c, out, err
	}
	var until time.Time
	if p := s.Admin(name); p != nil {
		until = p.Until
	}
	change, der, err := IssueAdminCertificate(s, name, req, until, now)
	if err != nil {
		return c, out, err
	}
	issued := wire.Administrator{Name: name, Permission: change.Permission, Digest: change.Digest, NotAfter: change.NotAfter, Changed: now.UTC()}
	return ops.AdminCertIssue.MakeCommand(change), wire.AdministratorCert{Administrator: issued, Certificate: der, CA: s.CA.Cert}, nil
}

// CheckAdminRemoval returns the state's reason to refuse the removal of a person, so that a caller
// who waits for the commit gets its code and no job.
func CheckAdminRemoval(s *state.State, req ops.AdminRequest, now time.Time) error {
	lost := losses.Compare(s, losses.PreviewPerson(s, req.Name, nil, now), now)
	if last := lost.ListGuardedKeys(s.Lock.On); len(last) > 0 && !req.Force {
		return cluster.Errorf(cluster.CodeConflict, "%.64s has the last %s of the cluster's administrators", req.Name, strings.Join(last, " and the last ")).
			WithHint("first give one to another person: gnt-cluster admin add NAME --ssh-key FILE --recipient KEY")
	}
	_, err := ops.SimulateCommand(s, state.KindAdmin, state.AdminChange{Name: req.Name}, now)
	return err
}

// PlanUser plans a user of the remote API. Without a hash, the user keeps the password.
func PlanUser(s *state.State, name string, req wire.UserSet) (ops.Command, error) {
	change := state.RAPIUserChange{Name: name, Permission: req.Permission, Hash: cluster.NewSecret(req.Hash)}
	if len(req.Hash) == 0 {
		u := s.RAPI.User(name)
		if u == nil {
			return ops.Command{}, cluster.Errorf(cluster.CodeNotFound, "there is no user %.64s of the remote API", name)
		}
		change.Hash = u.Hash
	}
	return ops.UserSet.MakeCommand(change), nil
}

// PlanRAPICertificate plans the installation of a certificate of the administrator's own.
func PlanRAPICertificate(req wire.RAPICertificate, now time.Time) (ops.Command, error) {
	key := cluster.NewSecret(req.Key)
	if _, err := pki.WebPair(req.Certificate, key, now); err != nil {
		return ops.Command{}, ops.RefuseInput("The certificate cannot be used: %v", err)
	}
	return ops.RAPICertSet.MakeCommand(state.RAPICertChange{Cert: req.Certificate, Key: key}), nil
}
