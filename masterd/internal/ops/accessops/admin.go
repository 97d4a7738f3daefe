package accessops

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/losses"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/ops/directops"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/sshkeys"
)

// maxScopeResult bounds each list about a scope in a result, so that it fits into a checkpoint.
const maxScopeResult = 10

// adminRequest is a request, with what the person had before it.
type adminRequest struct {
	ops.AdminRequest
	former *formerAccess
}

// changeAdmin changes the access of a person, or removes all of it. Everything is in one
// entry of the log, so nobody has half of it.
func changeAdmin(ctx context.Context, r *engine.Run, req ops.AdminRequest) (json.RawMessage, error) {
	op := adminRequest{AdminRequest: req}
	s := r.State()
	p, err := op.Plan(s, r.Now())
	if err != nil {
		return nil, err
	}

	lost := losses.Compare(s, losses.PreviewPerson(s, op.Name, p.Next, r.Now()), r.Now())
	op.former = recordFormerAccess(op.Name, p, lost)
	r.AdjustSpread = op.former.adjustExpiry

	change := state.AdminChange{Name: op.Name, Set: p.Next}
	if p.Next != nil { // a removal takes everything
		change.Was = s.AdminChanged(op.Name)
	}
	if op.Certificate != nil && p.Next != nil {
		if change.Cert, err = issueCertificate(s, op.Certificate, &p, r.Now()); err != nil {
			return nil, err
		}
	}

	if r.DryRun { // nobody gets the certificate of a dry run
		p.Results = slices.DeleteFunc(p.Results, func(c [2]string) bool { return strings.HasPrefix(c[1], "-----BEGIN ") })
	}

	r.ReportMessages(p.Messages...)
	p.Results = append(p.Results, announceLastKeys(r, lost)...)
	warnOfPersonGrants(r, &op)
	warnOfRevokedKeys(r, &p)
	if !p.Done.IsZero() {
		r.Log(fmt.Sprintf(" - INFO: Administrator %s was removed at %s", op.Name, p.Done.Format(time.RFC3339)))
	}

	if p.NoOp() && !r.DryRun {
		return repeatAdmin(ctx, r, &op, &p)
	}
	if r.DryRun {
		return dryRunAdmin(ctx, r, &op, &p, change)
	}

	result, err := r.CommitCluster(ctx, state.KindAdmin, planAdminSteps(r, &op, &p), func(u *state.JobUpdate) any {
		change.Job = u
		return change
	})
	if err != nil && hasRecipientExpired(s, r.State(), op.Name, r.Now()) {
		r.MarkOutdated()
	}
	return result, err
}

// announceLastKeys warns if a change takes the last key of a kind, and returns the results that say so.
func announceLastKeys(r *engine.Run, lost losses.Change) (results [][2]string) {
	warnings, flags := ops.DescribeLastKeys(lost)
	r.ReportMessages(warnings...)
	for _, f := range flags {
		results = append(results, f.Pair())
	}
	return results
}

// hasRecipientExpired reports whether the master has removed the expired recipient key of a person
// since an earlier state, and nobody has changed the person's certificate.
func hasRecipientExpired(before, after *state.State, name string, now time.Time) bool {
	was, is := before.Admin(name), after.Admin(name)
	had, has := before.RAPI.AdminNamed(name), after.RAPI.AdminNamed(name)
	isSameCert := had == has || (had != nil && has != nil && had.Changed.Equal(has.Changed) && had.Digest == has.Digest)
	return was != nil && is != nil && was.Expired(now) && was.Recipient != "" && is.Recipient == "" && isSameCert
}

// setsLimits reports whether the operation binds access to places or to a time.
func (op *adminRequest) setsLimits() bool {
	return op.Until != nil || (op.From != nil && len(*op.From) > 0)
}

// narrowsAccess reports whether the operation limits the access that a person had, or repeats that.
func (op *adminRequest) narrowsAccess() bool {
	was := op.former
	extends := op.From == nil && op.Until != nil && !was.Ends.IsZero() && op.Until.Truncate(time.Second).After(was.Ends)
	return was.Narrowed || (!op.New && op.setsLimits() && !extends)
}

func (op *adminRequest) closesAccess() bool { return op.Closing != opcode.Closing{} }

// repeatAdmin carries out an operation that leaves the record of the person as it is.
func repeatAdmin(ctx context.Context, r *engine.Run, op *adminRequest, p *roles.AdminPlan) (json.RawMessage, error) {
	if err := r.ConfirmMap(ctx); err != nil { // nodes act only on keys that their own map has revoked
		return nil, err
	}
	left := planAdminSteps(r, op, p)
	if op.closesAccess() { // it changes nodes, so the job cannot be canceled any more
		return r.Commit(ctx, left, engine.UpdateOnly)
	}
	return r.RunSteps(ctx, left)
}

// dryRunAdmin says what an operation would do, and what access would remain.
func dryRunAdmin(ctx context.Context, r *engine.Run, op *adminRequest, p *roles.AdminPlan, change state.AdminChange) (json.RawMessage, error) {
	left := planAdminSteps(r, op, p)
	next := r.State()
	if !p.NoOp() {
		if _, err := r.DryRunCluster(state.KindAdmin, left, change); err != nil {
			return nil, err
		}
		next = r.SimulateCommand(state.KindAdmin, change)
		op.former.planned = next
	}
	if makeSelection(next, r.Body()) != nil {
		r.Preview = r.Master.PreviewRemaining(ctx, next).SelectHolder(MakePersonHolder(op.Name))
	}
	left.Results = append(left.Results, closeAccess(ctx, r, op, op.former.Lost)...)
	adviseAfterRemoval(r, op, len(p.Lost) > 0)
	if op.touchesSSH() {
		warnOfOtherLines(ctx, r, op, p.Next)
	}
	return json.Marshal(left.Results)
}

// planAdminSteps returns what is left to do when the change of a person is committed.
func planAdminSteps(r *engine.Run, op *adminRequest, p *roles.AdminPlan) *engine.Checkpoint {
	left := &engine.Checkpoint{Op: r.Index, Results: p.Results}
	note := accessNote{Admin: op.former}
	if p.Next != nil && p.Next.Scope != nil {
		text, _ := json.Marshal(ops.DescribeScope(p.Nodes, maxScopeResult)) // plain values marshal
		left.Results = append(slices.Clip(left.Results), [2]string{opcode.ResultScope, string(text)})
	}

	if op.closesAccess() {
		left.AddStep(stepClose)
	}
	if op.Remove || len(p.Lost) > 0 {
		left.AddStep(stepAdvise)
	}
	if p.LostRecipient() {
		left.AddStep(stepRelock)
		note.Person = op.Name
	} else if p.GotRecipient() && r.State().Lock.On && !r.DryRun {
		left.AddStep(stepRelock) // others may lose their keys next
	}
	if op.touchesSSH() {
		left.AddStep(stepOtherLines)
	}

	left.AddNote(note)
	return left
}

// issueCertificate makes the certificate of a person, which ends with the person's access. It adds
// the certificate to the results.
func issueCertificate(s *state.State, c *wire.AdministratorSet, p *roles.AdminPlan, now time.Time) (*state.RAPIAdminChange, error) {
	name := p.Next.Name
	old := s.RAPI.AdminNamed(p.Next.Name)
	if len(c.CSR) == 0 {
		if old == nil {
			return nil, ops.Prereq(roles.WrongInput, "%s has no certificate, so there is no permission to change", name)
		}
		if old.Permission != c.Permission {
			p.Results = append(p.Results, [2]string{"permission", string(c.Permission)})
		}
		return &state.RAPIAdminChange{Name: name, Permission: c.Permission, Digest: old.Digest, NotAfter: old.NotAfter}, nil
	}
	change, der, err := directops.IssueAdminCertificate(s, name, *c, p.Next.Until, now)
	if invalid, ok := errors.AsType[*ops.InputError](err); ok {
		return nil, ops.Prereq(roles.WrongInput, "%v", invalid)
	}
	if err != nil {
		return nil, err
	}
	p.Results = append(p.Results, [2]string{"permission", string(c.Permission)},
		[2]string{"certificate", encodePEM(der)}, [2]string{"ca", encodePEM(s.CA.Cert)})
	return &change, nil
}

func encodePEM(der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// formerAccess is what a person had before a change.
type formerAccess struct {
	Name string    `json:"name"`
	Ends time.Time `json:"ends,omitzero"`  // when the access would have expired
	Lost []string  `json:"lost,omitempty"` // fingerprints of the SSH keys that were removed

	Narrowed bool `json:"narrowed,omitempty"` // keys that stay work in fewer cases

	planned *state.State // with the change, which a dry run does not commit; nil: the present state
}

func recordFormerAccess(name string, p roles.AdminPlan, lost losses.Change) *formerAccess {
	f := &formerAccess{Name: name, Ends: p.Old.Until, Narrowed: lost.SumKept(name)&losses.Limits != 0}
	for _, k := range p.Lost {
		f.Lost = append(f.Lost, sshkeys.Fingerprint(k))
	}
	return f
}

// adjustExpiry gives unreachable nodes the times at which the keys of the person expire there.
// Keys of people have another expiry than those of candidates. f may be nil.
func (f *formerAccess) adjustExpiry(s engine.Spread) engine.Spread {
	if f == nil {
		return s
	}
	s.Unreachable = append([]state.Unreachable{}, s.Unreachable...)
	for i, u := range s.Unreachable {
		end, ok := s.PeopleUntil[u.Node]
		if !ok || u.EndUnknown != "" {
			continue
		}
		if !f.Ends.IsZero() && f.Ends.Before(end) {
			end = f.Ends
		}
		s.Unreachable[i].SSHUntil = new(end.Add(s.Allowance))
	}
	return s
}
