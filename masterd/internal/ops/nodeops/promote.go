package nodeops

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops/nodekeys"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/pki"
)

// promotionNote is what roles.StepKeysInstall needs to know.
type promotionNote struct {
	Cert []byte `json:"cert,omitempty"`
}

func runInstallStep(ctx context.Context, r *engine.Run, left *engine.Checkpoint) error {
	note, err := engine.ReadNote[promotionNote](left)
	if err == nil {
		r.ReportError(ctx, "candidate-not-ready", installKeys(ctx, r, &left.Node, note.Cert))
	}
	return err
}

// promoteNode promotes a node in a step. The engine repeats no step, so it repeats an outdated plan itself.
func promoteNode(ctx context.Context, r *engine.Run, id cluster.NodeID) (err error) {
	for range engine.MaxPlans {
		if err = runPromotion(ctx, r, id); !errors.Is(err, state.ErrOutdated) {
			break
		}
	}
	return err
}

func runPromotion(ctx context.Context, r *engine.Run, id cluster.NodeID) error {
	s := r.State()
	p, err := roles.PlanPromote(s, id)
	if err != nil || p.NoOp() {
		return err
	}

	n := s.Node(id)
	keys, der, err := createKeys(ctx, r, id)
	if err != nil {
		return err
	}

	body := p.Change(nil)
	body.Keys = keys
	body.Candidate = der
	body.Premise = s.MakePremise(id)

	defer announcePromotion(r, p)()
	_, err = r.CommitPhase(ctx, state.KindNodeChange, func(u *state.JobUpdate) any {
		body.Job = u // it also tells who asked: a request over RAPI brings no grants
		return body
	})
	if err != nil {
		return err
	}

	r.ReportError(ctx, "candidate-not-ready", installKeys(ctx, r, n, der)) // it is a candidate in any case
	return nil
}

// announcePromotion must precede the commit of every promotion, and the returned function must follow it.
// That function withdraws the announcement if the node has not become a candidate.
func announcePromotion(r *engine.Run, p roles.Plan) (afterCommit func()) {
	withdraw := r.ReportWithCommit(describePromotion(r.State(), textform.Promoted, p.Name))
	return func() {
		if !r.State().Role(p.Node).Candidate() {
			withdraw()
		}
	}
}

func describePromotion(s *state.State, verb string, node cluster.Name) finding.Finding {
	if !s.Params.SSHSetup {
		return textform.DescribePromotion(verb, node, cluster.ReachNone)
	}
	return textform.DescribePromotion(verb, node, s.HeadMap().SSHReach)
}

// createKeys has the node make its keys, checks them, and issues the certificate. These
// keys open nothing until the map lists them.
func createKeys(ctx context.Context, r *engine.Run, id cluster.NodeID) (*state.CandidateKeys, []byte, error) {
	if err := checkNotRevoked(r, id); err != nil {
		return nil, nil, err
	}
	if err := awaitRaftRemoval(ctx, r, id); err != nil {
		return nil, nil, err
	}
	if err := checkScopedAccess(ctx, r, id); err != nil {
		return nil, nil, err
	}

	s := r.State()
	n := s.Node(id)
	req := nodekeys.KeyRequest(s, n, nil)
	// The node gets a shared key only after the commit, from installKeys.
	keys, err := nodekeys.WithRetry(r.Master, engine.IsTransient).KeyCreate(ctx, id, req)
	if err != nil {
		return nil, nil, fmt.Errorf("node %s does not make its candidate keys: %w", n.Name, err)
	}

	if known := max(keys.Features, 1); known < s.FeatureLevel {
		return nil, nil, &roles.PrereqError{
			Class: roles.Environment,
			Hint:  "upgrade rolekey on that node first",
			Msg: fmt.Sprintf("Node %s cannot be a master candidate: its masterd knows feature level %d, "+
				"and the cluster is at level %d", n.Name, known, s.FeatureLevel),
		}
	}
	if err := pki.CheckPossession(keys.Signing.Public(), s.Cluster.UUID, id, n.Incarnation, keys.Possession); err != nil {
		return nil, nil, fmt.Errorf("node %s: %w", n.Name, err)
	}
	if err := nodekeys.CheckSSH(n, req.SSHKey, keys.SSH); err != nil {
		return nil, nil, err
	}

	csr, err := pki.ParseCSR(keys.CSR)
	if err != nil {
		return nil, nil, fmt.Errorf("node %s: %w", n.Name, err)
	}
	ca, err := pki.ParseCA(s.CA.Cert, s.CA.Key)
	if err != nil {
		return nil, nil, err
	}

	der, err := ca.Issue(pki.Request{
		Kind:      pki.KindCandidate,
		Node:      id,
		Name:      n.Name,
		Addresses: n.Addresses,
		PublicKey: csr.PublicKey,
		Previous:  n.Certs.Identity,
	}, r.Now())
	if err != nil {
		return nil, nil, err
	}

	return &state.CandidateKeys{Client: []cluster.Digest{cluster.DigestOf(der)}, Signing: keys.Signing, SSH: nodekeys.ListEntryKeys(s, keys.SSH)}, der, nil
}

// installKeys has the node use its certificate, and gives it the SSH key that all candidates
// share. It gets that key only after the commit of its role, because the key is replaced
// when a node loses the role.
func installKeys(ctx context.Context, r *engine.Run, node *state.Node, cert []byte) error {
	s := r.State()
	if n := s.Node(node.UUID); n == nil || n.Keys == nil || !slices.Contains(n.Keys.Client, cluster.DigestOf(cert)) {
		return nil // the node lost its role, or got other keys, while this job was suspended
	}
	keys, err := nodekeys.AskKeys(ctx, r.Master, s, node, nodekeys.KeyRequest(s, node, cert))
	if err != nil {
		return fmt.Errorf("node %s has not confirmed its certificate; the master tries again until it does: %w", node.Name, err)
	}
	if keys.Installed != cluster.DigestOf(cert) {
		return fmt.Errorf("node %s uses another certificate than it was given", node.Name)
	}
	return nil
}

// checkNotRevoked refuses to promote a node whose role was taken by a revocation that has
// overtaken this job.
func checkNotRevoked(r *engine.Run, id cluster.NodeID) error {
	s := r.State()
	for later := r.Job.ID + 1; later < s.NextJob; later++ {
		if j := s.Jobs[later]; j != nil && j.HasCommitted() && j.IsRootRevocation() && takesRoleOf(s, j, id) {
			return fmt.Errorf("root on the master has taken the role of node %s in job %d, after this job was submitted", r.NameNode(id), later)
		}
	}
	return nil
}

func takesRoleOf(s *state.State, j *state.Job, id cluster.NodeID) bool {
	return j.HasOp(func(op opcode.Request) bool {
		n := s.Find(op.NodeRef())
		return op.TakesRole() && !op.DryRun && n != nil && n.UUID == id
	})
}

// destroyLeftoverKeys destroys the keys that an interrupted promotion left on a node. Its failure needs
// no warning, because noded destroys them later, and such keys open nothing.
func destroyLeftoverKeys(ctx context.Context, r *engine.Run, id cluster.NodeID) {
	if n := r.State().Node(id); n == nil || n.Flags.MasterCandidate || n.Flags.Offline || ctx.Err() != nil {
		return
	}
	_, _ = r.Master.KeyDestroy(ctx, id)
}
