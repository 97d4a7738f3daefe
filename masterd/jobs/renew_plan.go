package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// The job steps of a renewal. Each replaces one kind of key or certificate.
const (
	stepRenewCA      roles.StepKind = "renew-ca"
	stepRenewCerts   roles.StepKind = "renew-certs"
	stepRenewSigning roles.StepKind = "renew-signing"
	stepRenewGossip  roles.StepKind = "renew-gossip"
	stepRenewRAPI    roles.StepKind = "renew-rapi"
)

// renewPart describes one kind of key or certificate that a renewal can replace.
//
// The function in renewPart.do replaces the keys in phases, with one commit each: create the new keys,
// accept both old and new keys, switch to the new keys, and drop the old ones. The function resumes any
// work that a previous master left unfinished. If the job is canceled before the new keys are in use,
// the function restores the old keys and returns ErrCanceled. After that point, it runs to completion.
type renewPart struct {
	kind  roles.StepKind
	what  string
	asked func(ops.RenewRequest) bool
	node  bool // true if this kind of key can be renewed for a single node
	do    func(ctx context.Context, r *engine.Run, left *checkpoint) error
}

// codeOwnCertificate is the code of the finding that a renewal deletes the site's own certificate for the
// remote API.
const codeOwnCertificate finding.Code = "own-certificate-deleted"

// renewParts lists the kinds of keys and certificates in the order in which a renewal replaces them.
var renewParts = []renewPart{
	{stepRenewCA, "the cluster's certificate authority", func(op ops.RenewRequest) bool { return op.ClusterCertificate }, false, renewCA},
	{stepRenewCerts, "certificates of nodes", func(op ops.RenewRequest) bool { return op.NodeCertificates && !op.ClusterCertificate }, true, renewCertificates},
	{stepRenewSigning, "signing keys", func(op ops.RenewRequest) bool { return op.SigningKeys }, true, renewSigning},
	{stepRenewGossip, "the gossip key", func(op ops.RenewRequest) bool { return op.GossipKey }, false, renewGossip},
	{stepSSHKeys, "SSH keys", func(op ops.RenewRequest) bool { return op.SSHKeys }, true, rotateSSHKeys},
	{
		stepRenewAuthorities, "the authorities for services",
		func(op ops.RenewRequest) bool { return op.Authorities || op.AuthoritiesDue }, false, renewAuthorities,
	},
	{stepRenewRAPI, "the certificate of the remote API", func(op ops.RenewRequest) bool { return op.RAPICertificate }, false, renewRAPI},
}

func findPart(kind roles.StepKind) *renewPart {
	i := slices.IndexFunc(renewParts, func(p renewPart) bool { return p.kind == kind })
	if i < 0 {
		return nil
	}
	return &renewParts[i]
}

func renewCrypto(ctx context.Context, r *engine.Run, op ops.RenewRequest) (json.RawMessage, error) {
	s := r.State()
	if err := checkRotation(op, s); err != nil {
		return nil, err
	}

	left := &checkpoint{r.NewCheckpoint(), rotationNote{Renew: &renewal{Since: findRenewalStart(s, r.Now())}}}
	if op.Node != "" {
		n, err := roles.Find(s, op.Node)
		if err != nil {
			return nil, err
		}
		left.Renew.Node = n.UUID
	}

	for _, p := range renewParts {
		if !p.asked(op) || (p.kind == stepRenewAuthorities && !hasAuthorityKeys(s)) {
			continue
		}
		if err := p.checkRenewable(s, left.Renew.Node); err != nil {
			return nil, err
		}
		left.AddStep(p.kind)
	}

	switch {
	case len(left.Steps) > 0:
	case op.Authorities || op.AuthoritiesDue:
		return nil, findPart(stepRenewAuthorities).checkRenewable(s, left.Renew.Node)
	default:
		return nil, ops.Prereq(roles.WrongInput, "Please say what to renew")
	}
	return commitRenewal(ctx, r, op, left)
}

// checkRenewable returns an error if the keys that p describes cannot be renewed on node. A zero node
// means the whole cluster.
func (p *renewPart) checkRenewable(s *state.State, node cluster.NodeID) error {
	n := s.Node(node)
	switch {
	case p.kind == stepSSHKeys && !s.Params.SSHSetup:
		return ops.Prereq(roles.WrongState, "The cluster does not manage SSH keys")
	case p.kind == stepRenewAuthorities && !hasAuthorityKeys(s):
		return ops.Prereq(roles.WrongState, "There are no authorities for services")
	case n == nil:
		return nil
	case !p.node:
		return ops.Prereq(roles.WrongInput, "Renewing %s concerns all nodes, and cannot be done for node %s alone", p.what, n.Name)
	case p.kind == stepSSHKeys && len(roles.ListedSharedKeys(s)) > 0:
		return ops.Prereq(roles.WrongState, "All master candidates share one SSH key: it cannot be renewed for node %s alone", n.Name)
	case (p.kind == stepSSHKeys || p.kind == stepRenewSigning) && n.Keys == nil:
		return ops.Prereq(roles.WrongState, "Node %s is not a master candidate, and has no %s", n.Name, p.what)
	}
	return nil
}

// commitRenewal commits a job checkpoint that records the keys to replace, and then runs the steps that
// replace them.
func commitRenewal(ctx context.Context, r *engine.Run, op ops.RenewRequest, left *checkpoint) (json.RawMessage, error) {
	s := r.State()
	patch, err := makeSSHPatch(s, op, r.RAPI)
	if err != nil {
		return nil, err
	}

	if err := checkKeyType(ctx, r, s.Params.Patch(patch)); err != nil {
		return nil, err
	}

	left.Renew.noteKeys(s)
	left.Renew.noteRotation(s, op)
	if patch.SSHKey != nil {
		left.Renew.SSHWas = new(s.Params.SSH().KeySpec())
	}

	kind := state.KindJobUpdate
	body := func(u *state.JobUpdate) any { return *u }
	if patch.SSHKey != nil {
		kind = state.KindParamsChange
		body = func(u *state.JobUpdate) any { return state.ParamsChange{Params: patch, Job: u} }
	}

	if r.DryRun && patch.SSHKey != nil {
		if err := r.CheckCommand(kind, body(nil)); err != nil {
			return nil, ops.AsPrereq(err)
		}
	}
	if r.DryRun {
		return dryRunRenewal(ctx, r, left)
	}

	if !op.AfterRemoval {
		if err := r.PrepareCommit(ctx, nil, false); err != nil {
			return nil, err
		}
		left.Steps = append(left.Steps, engine.MakePostStep(cluster.NodeID{}))
	}

	left.AddNote(left.rotationNote)
	result, err := r.Commit(ctx, left.Checkpoint, func(u *state.JobUpdate) (string, any) { return kind, body(u) })
	if err != nil {
		return nil, ops.AsPrereq(err)
	}
	return result, nil
}

// dryRunRenewal logs what a renewal would replace.
func dryRunRenewal(ctx context.Context, r *engine.Run, left *checkpoint) (json.RawMessage, error) {
	for _, step := range left.Steps {
		if step.Kind != stepRenewAuthorities {
			r.LogDryRun("replace " + findPart(step.Kind).what + describeScope(r, left))
		} else if err := dryRunRotation(ctx, r, left.Renew); err != nil {
			return nil, err
		}

		if step.Kind == stepRenewRAPI && len(r.State().RAPI.Cert) > 0 {
			r.ReportWarning(codeOwnCertificate, nil, "this deletes your own certificate for the remote API, and its key",
				finding.RunInCluster("gnt-cluster renew-crypto --all --rapi-certificate FILE").WithCondition("to renew everything, and keep a certificate of your own"))
		}
	}
	r.LogUnchanged()
	return json.Marshal(left.Results)
}

func describeScope(r *engine.Run, left *checkpoint) string {
	if left.Renew.Node.IsZero() {
		return ""
	}
	return " of node " + string(r.NameNode(left.Renew.Node))
}

// makeSSHPatch returns the change to the cluster parameters for a request that specifies a new SSH key
// type or size. The patch is empty if neither changes.
func makeSSHPatch(s *state.State, op ops.RenewRequest, remote bool) (state.ParamsPatch, error) {
	var p state.ParamsPatch
	if op.SSHKeyType == nil && op.SSHKeyBits == nil {
		return p, nil
	}
	if !op.SSHKeys {
		return p, ops.Prereq(roles.WrongInput, "A type or bits of SSH keys go with new SSH keys only")
	}
	if op.Node != "" {
		return p, ops.Prereq(roles.WrongInput, "All SSH keys are of one kind: it cannot be changed for one node")
	}

	var err error
	if p.SSHKey, err = ops.ResolveSSHKeySpec(s, op.SSHKeyType, op.SSHKeyBits); err != nil {
		return p, err
	}

	if *p.SSHKey == s.Params.SSH().KeySpec() {
		return state.ParamsPatch{}, nil
	}
	return p, roles.CheckParams(s, p, remote)
}

// renewOnePart runs the renewal step of the given kind. It does nothing if the job was canceled during
// an earlier step.
func renewOnePart(ctx context.Context, r *engine.Run, left *checkpoint, kind roles.StepKind) error {
	p := findPart(kind)
	if left.IsCanceled() {
		return nil
	}
	if err := p.do(ctx, r, left); err != nil && !errors.Is(err, engine.ErrCanceled) {
		return fmt.Errorf("%s: %w", p.what, err)
	} else if err != nil {
		r.Log(" - INFO: Canceled the renewal of " + p.what)
		return err
	}
	return nil
}

// renewRAPI tells all candidates to create new certificates for the remote API immediately. If the
// administrator has installed a custom certificate, that certificate is removed.
func renewRAPI(ctx context.Context, r *engine.Run, left *checkpoint) error {
	last := r.State().RAPI
	doneByEarlierMaster := len(last.Cert) == 0 && !last.Since.Before(left.Renew.Since) && !last.Since.After(r.Now())
	if !doneByEarlierMaster {
		if r.IsCanceling() {
			return engine.ErrCanceled
		}

		// Warn before the change, so that one commit stores both. After that commit, a new master could
		// not tell that there was a custom certificate.
		if len(last.Cert) > 0 {
			r.Report(finding.Finding{
				Code:     codeOwnCertificate,
				Severity: finding.OK,
				Text:     "your own certificate for the remote API is deleted, with its key",
				Advisory: true,
			})
			warnOfWorkstations(ctx, r, "lost your own certificate, and has one of the cluster's authority",
				finding.GiveAdvice("delete the setting ca from the profile").WithCondition("then, if it names the authority of your own certificate"))
		}

		r.AddProgress("remote API: every master candidate makes a new certificate")
		u := r.BuildUpdate()
		if _, err := r.Change(ctx, state.KindRAPICert, state.RAPICertChange{Job: &u}); err != nil {
			return err
		}
		r.ClearUpdate()
	}

	// The message says "Ordered" rather than "Renewed" because the candidates send no confirmation.
	r.Log(" - INFO: Ordered a new certificate for the remote API on each master candidate")
	return nil
}
