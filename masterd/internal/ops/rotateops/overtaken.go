package rotateops

import (
	"context"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/internal/rotator"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/pki"
)

// A revocation suspends a renewal. Whoever loses access by it may know the keys that the renewal has
// made until then. The renewal makes the next authority and the shared SSH key again, and names those
// who may know other keys. All of that follows from the state, so any master can resume it.

// exposure says who can read the new keys of a part, and which option replaces them.
type exposure struct {
	option  string
	readers keyAccess
}

// exposures leaves out the nodes where their revocation replaces the keys: the loss of the role
// rotates the authorities for services, and a removal the gossip key. A demoted node may know that.
var exposures = map[roles.StepKind]exposure{
	stepRenewCA:          {"--new-cluster-certificate", readsState | asScopedPerson},
	stepRenewCerts:       {"--new-node-certificates", asRootNode | asPerson | asScopedPerson},
	stepRenewSigning:     {"--new-signing-keys", asRootNode | asPerson},
	stepRenewGossip:      {"--new-gossip-key", asOfflineNode | asPerson | asScopedPerson},
	stepSSHKeys:          {"--new-ssh-keys", asRootNode | asPerson},
	StepRenewAuthorities: {"--new-service-authorities", asPerson | asScopedPerson},
	stepRenewRAPI:        {"--new-rapi-certificate", asRootNode | asPerson},
}

// isStateKnown reports whether somebody who could read the replicated state has lost access since the
// job began.
func isStateKnown(r *engine.Run) bool {
	s := r.State()
	j := s.Jobs[r.Job.ID]
	return j != nil && findFormerReaders(s, j, j.Start, r.Now()).includes(readsState)
}

// dropKnownCA drops a next authority whose key may be known. It waits until raft has removed former
// candidates, which would get the following key, too.
func dropKnownCA(ctx context.Context, r *engine.Run) error {
	if !isStateKnown(r) {
		return nil
	}
	if r.State().CA.Next != nil {
		if err := commitCAChange(ctx, r, state.CAChange{Step: state.CAAbort}); err != nil {
			return err
		}
	}
	return r.AwaitRaft(ctx, engine.RaftLimit, rotator.CheckReplicas)
}

// listKnownShared returns the shared SSH keys that a renewal must not keep, because they may be known.
// A loss of the role has not replaced them if it failed or had --no-rotate.
func listKnownShared(r *engine.Run, left *checkpoint) []cluster.SSHKey {
	if left.Renew == nil || len(r.State().Shared) == 0 || !isStateKnown(r) {
		return nil
	}
	return roles.SharedSSHKeys(r.State())
}

// warnOfKnownKeys names those who may know keys that a resumed renewal keeps. Root decides about another
// renewal: each change of the authority concerns the clients of the remote API, and none can begin while
// an offline node needs the previous one. The jobs that follow a removal promise nothing about others.
func warnOfKnownKeys(r *engine.Run, stored *engine.Checkpoint) error {
	left, err := readCheckpoint(stored)
	if err != nil || left.Renew == nil {
		return err
	}
	op, err := ops.ClusterRenewCrypto.Decode(r.Body())
	if err != nil || op.AfterRemoval || op.AuthoritiesDue {
		return err
	}
	s := r.State()
	begun := left.listBegunParts(s, r.Now())
	if len(begun) == 0 {
		return nil
	}
	w := findFormerReaders(s, r.Job, findFirstKeyTime(s, r.Job, left), r.Now())
	for _, h := range w.sortHolders() {
		known := slices.DeleteFunc(slices.Clone(begun), func(part roles.StepKind) bool { return exposures[part].readers&w[h] == 0 })
		if len(known) > 0 {
			reportKnownKeys(r, h, w[h], formatCommand(op, known))
		}
	}
	return nil
}

// listBegunParts returns the parts that may have made keys which the renewal will keep.
func (left *checkpoint) listBegunParts(s *state.State, now time.Time) (parts []roles.StepKind) {
	for _, step := range left.Steps {
		if findPart(step.Kind) == nil || !left.Renew.mayHaveKeys(s, step.Kind, now) {
			break
		}
		if step.Kind != stepSSHKeys || s.Params.SSHKeyMode != cluster.KeyShared { // see listKnownShared
			parts = append(parts, step.Kind)
		}
	}
	return parts
}

// mayHaveKeys reports whether a part may have made keys. The state does not show those that nodes
// prepare, and a resumed renewal uses them.
func (n *renewal) mayHaveKeys(s *state.State, part roles.StepKind, now time.Time) bool {
	switch part {
	case stepRenewCA:
		return isCANewer(s, n.Since, now) // see dropKnownCA
	case stepRenewGossip:
		return slices.ContainsFunc(s.GossipKeys(), func(k cluster.Secret) bool { return !slices.Contains(n.Gossip, cluster.DigestOf(k.Reveal())) })
	case StepRenewAuthorities:
		isNew := func(root state.GrantRoot) bool { return !slices.Contains(n.Services, cluster.DigestOf(root.Cert)) }
		return slices.ContainsFunc(rotation.ListAuthorities(s), func(a state.GrantAuthority) bool {
			return n.Rotation.coversAuthority(a.Name) && slices.ContainsFunc(a.Roots, isNew)
		})
	case stepRenewRAPI:
		return !s.RAPI.Since.Before(n.Since)
	}
	return true
}

// findFirstKeyTime returns a time before which the renewal has made no key that it keeps. A new
// authority is its first one. If that is dated at the cutoff, it may have been made earlier.
func findFirstKeyTime(s *state.State, j *state.Job, left *checkpoint) time.Time {
	cert, err := pki.ParseCertDER(s.CA.Cert)
	if err == nil && left.Steps[0].Kind == stepRenewCA && pki.IssuedAt(cert).After(computeCutoff(left.Renew.Since)) {
		return pki.IssuedAt(cert)
	}
	return j.Start
}

// reportKnownKeys reports somebody who may know new keys, with the command that replaces them.
func reportKnownKeys(r *engine.Run, h remaining.Holder, i keyAccess, command string) {
	about := finding.AboutNode(h.Name, "")
	result := h.Name
	loss := "has lost its SSH access"
	switch {
	case h.Kind == remaining.Person:
		about = finding.About(finding.KindPerson, h.Name)
		result = textform.FormatIncompletePerson(h.Name)
		loss = "access was revoked"
	case h.Kind != remaining.Node:
		about = nil
		result = engine.WholeCluster
		loss = "The shared SSH key has lost its reach"
	case i&asCandidate != 0:
		loss = "has lost its role"
	case i&asOfflineNode != 0:
		loss = "was set offline"
	}

	r.ReportWithResult(finding.Finding{
		Code:     "keys-known",
		Subjects: about,
		Text:     loss + " during this renewal, and new keys may be known",
		Remedies: []finding.Remedy{finding.RunInCluster(command).WithCondition("repeat the renewal")},
	}, opcode.ResultIncomplete, result)
}

// formatCommand returns the command that repeats these parts of a renewal.
func formatCommand(op ops.RenewRequest, parts []roles.StepKind) string {
	words := []string{"gnt-cluster renew-crypto"}
	for _, part := range parts {
		words = append(words, exposures[part].option)
		if part == StepRenewAuthorities && op.Authority != "" {
			words = append(words, "--authority", op.Authority)
		}
		if part == StepRenewAuthorities && op.Now {
			words = append(words, "--now")
		}
	}
	if op.Node != "" {
		words = append(words, "--node", op.Node)
	}
	return strings.Join(words, " ")
}
