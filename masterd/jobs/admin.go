package jobs

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/sshkeys"
)

// opAdmin has the members of opcode.ClusterAdmin.
type opAdmin struct {
	roles.AdminRequest
	Cert *opAdminCert `json:"certificate"`
}

// opAdminCert asks for a certificate for the remote API, or changes the permission of the
// present one.
type opAdminCert struct {
	Permission cluster.Permission `json:"permission"`
	CSR        []byte             `json:"csr"` // PKCS#10, DER; empty: the certificate stays
	Days       int                `json:"days"`
}

// clusterAdmin changes the access of a person, or removes all of it. Everything is in one
// entry of the log, so nobody has half of it.
func clusterAdmin(ctx context.Context, r *run, raw json.RawMessage) (json.RawMessage, error) {
	var op opAdmin
	if err := json.Unmarshal(raw, &op); err != nil {
		return nil, errUnreadable
	}
	if r.remote {
		return nil, prereq(roles.WrongState, "Only root on the master can change administrators")
	}
	s := r.c.State()
	p, err := roles.PlanAdmin(s, op.AdminRequest, op.Cert != nil || s.RAPI.AdminNamed(op.Name) != nil, r.c.Now())
	if err != nil {
		return nil, err
	}
	r.person = former(op.Name, p)
	change := state.AdminChange{Name: op.Name, Set: p.Next}
	if p.Next != nil { // a removal takes everything
		change.Was = s.AdminChanged(op.Name)
	}
	if op.Cert != nil && p.Next != nil {
		if change.Cert, err = op.Cert.issue(s, &p, r.c.Now()); err != nil {
			return nil, err
		}
	}
	if r.dry { // nobody gets the certificate of a dry run
		p.Results = slices.DeleteFunc(p.Results, func(c [2]string) bool { return strings.HasPrefix(c[1], "-----BEGIN ") })
	}
	for _, m := range p.Messages {
		r.say(m.String())
	}
	if !p.Done.IsZero() {
		r.say(fmt.Sprintf(" - INFO: Administrator %s was removed at %s", op.Name, p.Done.Format(time.RFC3339)))
	}
	if op.touchesSSH() && (p.NoOp() || r.dry) {
		r.warnOfOtherLines(ctx, p.Next)
	}
	if p.NoOp() {
		return json.Marshal(p.Results)
	}
	return r.commitCluster(ctx, state.KindAdmin, r.planAdminSteps(&op, &p), func(u *state.JobUpdate) any {
		change.Job = u
		return change
	})
}

// planAdminSteps returns what is left to do when the change of a person is committed.
func (r *run) planAdminSteps(op *opAdmin, p *roles.AdminPlan) *resume {
	left := &resume{Op: r.op, Results: p.Results, Admin: r.person}
	if len(p.Lost) > 0 {
		left.Steps = append(left.Steps, roles.Step{Kind: stepFarewell})
	}
	if p.LostRecipient() {
		left.Steps, left.Person = append(left.Steps, roles.Step{Kind: stepRelock}), op.Name
	} else if p.GotRecipient() && r.c.State().Lock.On && !r.dry {
		left.Steps = append(left.Steps, roles.Step{Kind: stepRelock}) // others may lose their keys next
	}
	if op.touchesSSH() {
		left.Steps = append(left.Steps, roles.Step{Kind: stepOtherLines})
	}
	return left
}

// issue makes the certificate of a person, which ends with the person's access. It adds
// the certificate to the results.
func (c *opAdminCert) issue(s *state.State, p *roles.AdminPlan, now time.Time) (*state.RAPIAdminChange, error) {
	name, old := p.Next.Name, s.RAPI.AdminNamed(p.Next.Name)
	if len(c.CSR) == 0 {
		if old == nil {
			return nil, prereq(roles.WrongInput, "%s has no certificate, so there is no permission to change", name)
		}
		if old.Permission != c.Permission {
			p.Results = append(p.Results, [2]string{"permission", string(c.Permission)})
		}
		return &state.RAPIAdminChange{Name: name, Permission: c.Permission, Digest: old.Digest, NotAfter: old.NotAfter}, nil
	}
	csr, err := pki.ParseCSR(c.CSR)
	if err != nil {
		return nil, prereq(roles.WrongInput, "The certificate request cannot be used: %v", err)
	}
	ca, err := pki.ParseCA(s.CA.Cert, s.CA.Key)
	if err != nil {
		return nil, err
	}
	life := pki.ConvertAdminDays(c.Days)
	if until := p.Next.Until; !until.IsZero() {
		life = min(life, until.Sub(now))
	}
	der, err := ca.IssueAdmin(name, csr.PublicKey, now, life)
	if err != nil {
		return nil, prereq(roles.WrongInput, "%v", err)
	}
	cert, err := pki.ParseCertDER(der)
	if err != nil {
		return nil, err
	}
	p.Results = append(p.Results, [2]string{"permission", string(c.Permission)}, [2]string{"certificate", inPEM(der)}, [2]string{"ca", inPEM(s.CA.Cert)})
	return &state.RAPIAdminChange{Name: name, Permission: c.Permission, Digest: cluster.DigestOf(der), NotAfter: cert.NotAfter.UTC()}, nil
}

func inPEM(der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// formerAccess is what a person had before a change.
type formerAccess struct {
	Name string    `json:"name"`
	Ends time.Time `json:"ends,omitzero"`  // when the access would have ended
	Lost []string  `json:"lost,omitempty"` // fingerprints of the SSH keys that were removed
}

func former(name string, p roles.AdminPlan) *formerAccess {
	f := &formerAccess{Name: name, Ends: p.Old.Until}
	for _, k := range p.Lost {
		f.Lost = append(f.Lost, sshkeys.Fingerprint(k))
	}
	return f
}

// bounds gives unreachable nodes the times at which the keys of the person expire there.
// Keys of people have another expiry than those of candidates. f may be nil.
func (f *formerAccess) bounds(s Spread) Spread {
	if f == nil {
		return s
	}
	s.Unreachable = append([]state.Unreachable{}, s.Unreachable...)
	for i, u := range s.Unreachable {
		end, ok := s.PeopleUntil[u.Node]
		if !ok {
			continue
		}
		if !f.Ends.IsZero() && f.Ends.Before(end) {
			end = f.Ends
		}
		s.Unreachable[i].SSHUntil = &end
	}
	return s
}
