package jobs

import (
	"context"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/report/textform"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/services/rotator"
	"rolekey/masterd/state"
	"rolekey/pki"
)

// A revocation suspends a running renewal. The person or node whose access is revoked may know the keys
// that the renewal has created so far. When the renewal resumes, it regenerates the next cluster CA and
// the shared SSH key, and reports who may know the other new keys. All of this is derived from the
// replicated state, so any master can resume the renewal.

// keyReaders describes, for one kind of renewed key, who can read the new keys and which renew-crypto
// option replaces them again.
type keyReaders struct {
	option  string
	readers keyAccess
}

// keyReadersByStep lists, for each step of a renewal, which kinds of people and nodes can read the new keys.
//
// The table omits a kind of node if revoking its access replaces the keys anyway: a demotion rotates
// the service CAs, and a removal rotates the gossip key. A node that is merely demoted is allowed to
// know the gossip key.
var keyReadersByStep = map[roles.StepKind]keyReaders{
	stepRenewCA:          {"--new-cluster-certificate", readsState | asScopedPerson},
	stepRenewCerts:       {"--new-node-certificates", asRootNode | asPerson | asScopedPerson},
	stepRenewSigning:     {"--new-signing-keys", asRootNode | asPerson},
	stepRenewGossip:      {"--new-gossip-key", asOfflineNode | asPerson | asScopedPerson},
	stepSSHKeys:          {"--new-ssh-keys", asRootNode | asPerson},
	stepRenewAuthorities: {"--new-service-authorities", asPerson | asScopedPerson},
	stepRenewRAPI:        {"--new-rapi-certificate", asRootNode | asPerson},
}

// isStateKnown reports whether somebody who could read the replicated state has lost access since the
// job began.
func isStateKnown(r *engine.Run) bool {
	s := r.State()
	j := s.Jobs[r.Job.ID]
	return j != nil && findFormerReaders(s, j, j.Start, r.Now()).includes(readsState)
}

// dropKnownCA discards the prepared next cluster CA if somebody whose access was revoked during the job
// may know its key. After such a revocation it also waits until raft has removed any former candidates,
// which would otherwise receive the replacement key too.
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

// listKnownShared returns the candidates' shared SSH keys if the renewal must replace them again. That
// is necessary if somebody who may know the keys has lost access during the job. A demotion normally
// replaces these keys itself, but the demotion may have failed to do so, or may have used --no-rotate.
func listKnownShared(r *engine.Run, left *checkpoint) []cluster.SSHKey {
	if left.Renew == nil || len(r.State().Shared) == 0 || !isStateKnown(r) {
		return nil
	}
	return roles.SharedSSHKeys(r.State())
}

// warnOfKnownKeys runs when an interrupted renewal is resumed. People or nodes may have lost their
// access during the interruption, after having had the chance to read the renewal's new keys. If the
// renewal keeps those keys, warnOfKnownKeys reports who may know them.
//
// Whether to renew again is left to the administrator, for two reasons. Every change of the cluster CA
// affects the clients of the remote API. Also, the CA cannot be changed while an offline node needs the
// previous CA.
//
// Nothing is reported for the automatic renewal after a node's removal, because that renewal is only
// meant to lock out the removed node.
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
		known := slices.DeleteFunc(slices.Clone(begun), func(part roles.StepKind) bool { return keyReadersByStep[part].readers&w[h] == 0 })
		if len(known) > 0 {
			reportKnownKeys(r, h, w[h], formatCommand(op, known))
		}
	}
	return nil
}

// listBegunParts returns the steps of an interrupted renewal that may already have created new keys. A
// step is included only if its keys will be kept when the renewal resumes.
func (left *checkpoint) listBegunParts(s *state.State, now time.Time) (parts []roles.StepKind) {
	for _, step := range left.Steps {
		if findPart(step.Kind) == nil || !left.Renew.mayHaveKeys(s, step.Kind, now) {
			break
		}
		// Leave out a shared SSH key, which the resumed renewal replaces again if it may be known (see
		// listKnownShared).
		if step.Kind != stepSSHKeys || s.Params.SSHKeyMode != cluster.KeyShared {
			parts = append(parts, step.Kind)
		}
	}
	return parts
}

// mayHaveKeys reports whether the given step of the renewal may already have created new keys. It
// assumes so for keys that the nodes create, because the state does not show a node's prepared keys and
// a resumed renewal reuses them.
func (n *renewal) mayHaveKeys(s *state.State, part roles.StepKind, now time.Time) bool {
	switch part {
	case stepRenewCA:
		// A CA that has only been prepared does not count, because dropKnownCA discards it if its key
		// may be known.
		return isCANewer(s, n.Since, now)
	case stepRenewGossip:
		return slices.ContainsFunc(s.GossipKeys(), func(k cluster.Secret) bool { return !slices.Contains(n.Gossip, cluster.DigestOf(k.Reveal())) })
	case stepRenewAuthorities:
		isNew := func(root state.GrantRoot) bool { return !slices.Contains(n.Services, cluster.DigestOf(root.Cert)) }
		return slices.ContainsFunc(rotation.ListAuthorities(s), func(a state.GrantAuthority) bool {
			return n.Rotation.coversAuthority(a.Name) && slices.ContainsFunc(a.Roots, isNew)
		})
	case stepRenewRAPI:
		return !s.RAPI.Since.Before(n.Since)
	}
	return true
}

// findFirstKeyTime returns a lower bound for the creation time of the keys that a resumed renewal
// keeps. By default, the result is the job's start time.
//
// If the renewal has created a cluster CA, the CA's issue time is used instead, because the CA is
// created before all other keys. An issue time that equals the result of computeCutoff is not used,
// because it may have been rounded up.
func findFirstKeyTime(s *state.State, j *state.Job, left *checkpoint) time.Time {
	cert, err := pki.ParseCertDER(s.CA.Cert)
	if err == nil && left.Steps[0].Kind == stepRenewCA && pki.IssuedAt(cert).After(computeCutoff(left.Renew.Since)) {
		return pki.IssuedAt(cert)
	}
	return j.Start
}

// reportKnownKeys reports that h, a person or node whose access was revoked, may know the new keys. It
// suggests command as the way to replace them.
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

// formatCommand returns the renew-crypto command line that repeats the given steps of the renewal op.
func formatCommand(op ops.RenewRequest, parts []roles.StepKind) string {
	words := []string{"gnt-cluster renew-crypto"}
	for _, part := range parts {
		words = append(words, keyReadersByStep[part].option)
		if part == stepRenewAuthorities && op.Authority != "" {
			words = append(words, "--authority", op.Authority)
		}
		if part == stepRenewAuthorities && op.Now {
			words = append(words, "--now")
		}
	}

	if op.Node != "" {
		words = append(words, "--node", op.Node)
	}
	return strings.Join(words, " ")
}
