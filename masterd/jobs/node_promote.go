package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/pki"
)

// promotionNote is stored in the job's checkpoint to pass a promoted node's new certificate to the step
// that installs it (roles.StepKeysInstall).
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

// promoteNode promotes a node from within a job step. If a concurrent change makes the plan outdated,
// it retries with a new plan, because the engine does not retry steps.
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
	body.Precondition = s.MakePrecondition(id)

	defer announcePromotion(r, p)()
	_, err = r.CommitPhase(ctx, state.KindNodeChange, func(u *state.JobUpdate) any {
		// The job update also identifies the requester. A node that is promoted over the remote API
		// gains no grants from the promotion.
		body.Job = u
		return body
	})
	if err != nil {
		return err
	}

	// Report a failure instead of returning it, because the promotion is already committed.
	r.ReportError(ctx, "candidate-not-ready", installKeys(ctx, r, n, der))
	return nil
}

// announcePromotion adds the notice of a promotion to the job, to be stored with the next commit. Call
// it before committing any promotion, and call afterCommit afterwards. afterCommit withdraws the notice
// if the node has not become a candidate.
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

// createKeys asks a node to create its candidate keys, checks them, and issues its candidate
// certificate. It returns the public keys and the DER-encoded certificate. The keys give no access
// until the map lists them.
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
	req := KeyRequest(s, n, nil)
	// If the candidates share an SSH key, it is not sent here. installKeys sends it after the promotion
	// has been committed.
	keys, err := withRetry(r.Master, engine.IsTransient).KeyCreate(ctx, id, req)
	if err != nil {
		return nil, nil, fmt.Errorf("node %s does not make its candidate keys: %w", n.Name, err)
	}

	if keys.Features < s.FeatureLevel {
		return nil, nil, &roles.PrereqError{
			Class: roles.Environment,
			Hint:  "upgrade rolekey on that node first",
			Msg: fmt.Sprintf("Node %s cannot be a master candidate: its masterd knows feature level %d, "+
				"and the cluster is at level %d", n.Name, keys.Features, s.FeatureLevel),
		}
	}
	if err := pki.CheckPossession(keys.Signing.Public(), s.Cluster.UUID, id, n.Incarnation, keys.Possession); err != nil {
		return nil, nil, fmt.Errorf("node %s: %w", n.Name, err)
	}
	if err := checkSSH(n, req.SSHKey, keys.SSH); err != nil {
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

	return &state.CandidateKeys{Client: []cluster.Digest{cluster.DigestOf(der)}, Signing: keys.Signing, SSH: listEntryKeys(s, keys.SSH)}, der, nil
}

// installKeys tells a promoted node to use its candidate certificate. If the candidates share an SSH
// key, installKeys also sends that key to the node.
//
// The shared key is sent only after the promotion has been committed. A demotion replaces that key, but
// a failed promotion does not, so sending it earlier could leave a regular node with a valid key.
func installKeys(ctx context.Context, r *engine.Run, node *state.Node, cert []byte) error {
	s := r.State()
	if n := s.Node(node.UUID); n == nil || n.Keys == nil || !slices.Contains(n.Keys.Client, cluster.DigestOf(cert)) {
		return nil // the node lost its role, or got other keys, while this job was suspended
	}
	keys, err := AskKeys(ctx, r.Master, s, node, KeyRequest(s, node, cert))
	if err != nil {
		return fmt.Errorf("node %s has not confirmed its certificate; the master tries again until it does: %w", node.Name, err)
	}
	if keys.Installed != cluster.DigestOf(cert) {
		return fmt.Errorf("node %s uses another certificate than it was given", node.Name)
	}
	return nil
}

// checkNotRevoked keeps the current job from undoing a revocation by promoting node id. A job that
// revokes a role can run ahead of jobs that were submitted earlier. checkNotRevoked returns an error if
// such a later job, submitted by the administrator, has already revoked the node's role.
func checkNotRevoked(r *engine.Run, id cluster.NodeID) error {
	s := r.State()
	for later := r.Job.ID + 1; later < s.NextJob; later++ {
		if j := s.Jobs[later]; j != nil && j.HasCommitted() && j.IsRootRevocation() && revokesRoleOf(s, j, id) {
			return fmt.Errorf("root on the master has taken the role of node %s in job %d, after this job was submitted", r.NameNode(id), later)
		}
	}
	return nil
}

func revokesRoleOf(s *state.State, j *state.Job, id cluster.NodeID) bool {
	return j.HasOp(func(op opcode.Request) bool {
		n := s.Find(op.NodeRef())
		return op.TakesRole() && !op.DryRun && n != nil && n.UUID == id
	})
}

// destroyLeftoverKeys asks a node to destroy any keys left by an interrupted promotion. Errors are
// ignored, because such keys give no access and noded destroys them later by itself.
func destroyLeftoverKeys(ctx context.Context, r *engine.Run, id cluster.NodeID) {
	if n := r.State().Node(id); n == nil || n.Flags.MasterCandidate || n.Flags.Offline || ctx.Err() != nil {
		return
	}
	_, _ = r.Master.KeyDestroy(ctx, id)
}
