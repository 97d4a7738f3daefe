package jobs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/task"
	"rolekey/masterd/engine"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

// renewSigning replaces the keys with which candidates sign maps. Each candidate creates a new key, and
// keeps its old key for the moment. The master then publishes a single map that lists all the new keys.
// After that, the candidates destroy their old keys.
//
// That map needs the signatures of a majority of the voters twice: with the keys in the previous map,
// and with the keys in the new map. A voter that has created a new key signs with both of its keys, and
// so counts towards both majorities. It is therefore enough that a majority of the voters takes part.
//
// A candidate that does not answer keeps its old key. It is marked for a later renewal, and gets a new
// key when it is back.
func renewSigning(ctx context.Context, r *engine.Run, left *checkpoint) error {
	if err := replaceSigning(ctx, r, left, areOthersRenewed(r, left)); err != nil {
		return err
	}
	left.Renew.logRenewed(r, "the signing key", countsCandidates, r.State().Candidates(), func(n *state.Node) bool {
		return !slices.Contains(left.Renew.Signing, cluster.DigestOf(n.Keys.Signing))
	})
	return nil
}

// areOthersRenewed reports whether a resumed renewal has already committed its new signing keys. That
// is the case if some candidates have a new key, and all candidates with an old key are marked for a
// later renewal.
func areOthersRenewed(r *engine.Run, left *checkpoint) bool {
	old := listOldSigners(r, left)
	isRenewed := func(n *state.Node) bool {
		return left.Renew.coversNode(n.UUID) && !slices.Contains(left.Renew.Signing, cluster.DigestOf(n.Keys.Signing))
	}
	return slices.ContainsFunc(r.State().Candidates(), isRenewed) && !slices.ContainsFunc(old, func(n *state.Node) bool { return !n.Keys.RenewSigning })
}

// renewMissedSigning replaces the signing keys of the candidates that missed an earlier renewal
// (Keys.RenewSigning).
func renewMissedSigning(ctx context.Context, r *engine.Run) error {
	left := &checkpoint{r.NewCheckpoint(), rotationNote{Renew: &renewal{}}}
	for _, n := range r.State().Candidates() {
		if n.Keys.RenewSigning {
			left.Renew.Signing = append(left.Renew.Signing, cluster.DigestOf(n.Keys.Signing))
		}
	}
	if len(left.Renew.Signing) == 0 {
		return nil
	}
	return replaceSigning(ctx, r, left, true)
}

// replaceSigning replaces the signing keys that are listed in left.Renew.Signing. The parameter
// marked is true if the state already records that the owners of these keys have missed a renewal.
func replaceSigning(ctx context.Context, r *engine.Run, left *checkpoint, marked bool) error {
	if len(listOldSigners(r, left)) > 0 {
		if r.IsCanceling() {
			// There is nothing to undo. Any new keys that the candidates have created have no effect,
			// because no map lists them.
			return engine.ErrCanceled
		}

		fresh, missed := prepareSigning(ctx, r, left)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		r.AddPhaseProgress("signing keys: prepare", len(fresh)+len(missed), describeMissed(r, missed))

		if r.IsCanceling() {
			return engine.ErrCanceled
		}
		if err := commitSigning(ctx, r, fresh, missed, marked); err != nil {
			return err
		}

		for _, n := range r.State().SortedNodes() {
			if err, ok := missed[n.UUID]; ok {
				r.Report(finding.Finding{
					Code:     "old-signing-key",
					Subjects: finding.AboutNode(n.Name, fmt.Sprint(err)),
					Text:     "keeps its old signing key until it answers and the master has replaced it",
				})
			}
		}
	}

	return retireSigning(ctx, r, left)
}

// listOldSigners returns the candidates that still have a key to replace.
func listOldSigners(r *engine.Run, left *checkpoint) (nodes []*state.Node) {
	for _, n := range r.State().Candidates() {
		if slices.Contains(left.Renew.Signing, cluster.DigestOf(n.Keys.Signing)) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// prepareSigning asks each candidate that has an old signing key to create a new one. It returns the
// new public keys, and an error for each candidate that failed.
func prepareSigning(ctx context.Context, r *engine.Run, left *checkpoint) (fresh map[cluster.NodeID]candmap.SigningKey, missed map[cluster.NodeID]error) {
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()

	s := r.State()
	fresh = map[cluster.NodeID]candmap.SigningKey{}
	missed = map[cluster.NodeID]error{}
	answers := task.Collect(listOldSigners(r, left), task.Unlimited, func(n *state.Node) (candmap.SigningKey, error) { return askSigningKey(ctx, r, s, n) })

	for _, a := range answers {
		switch {
		case a.Err != nil:
			missed[a.Item.UUID] = a.Err
		case slices.ContainsFunc(s.Candidates(), func(o *state.Node) bool { return bytes.Equal(o.Keys.Signing, a.Value) }):
			missed[a.Item.UUID] = errors.New("it answers with a key that the map lists already")
		default:
			fresh[a.Item.UUID] = a.Value
		}
	}
	return fresh, missed
}

func askSigningKey(ctx context.Context, r *engine.Run, s *state.State, n *state.Node) (candmap.SigningKey, error) {
	if err := ProvedKeys(ctx, r.Master, s, n); err != nil {
		return nil, err
	}
	req := KeyRequest(s, n, n.Certs.Candidate)
	req.Signing = &rpc.SigningOrder{Avoid: []candmap.SigningKey{n.Keys.Signing}}
	keys, err := withRetry(r.Master, engine.IsNotReady).KeyCreate(ctx, n.UUID, req)
	if err != nil {
		return nil, err
	}
	return keys.Signing, pki.CheckPossession(keys.Signing.Public(), s.Cluster.UUID, n.UUID, n.Incarnation, keys.Possession)
}

// describeMissed returns a line for each node that failed.
func describeMissed(r *engine.Run, missed map[cluster.NodeID]error) (list []string) {
	for id, err := range missed {
		list = append(list, fmt.Sprintf("%s: %v", r.NameNode(id), err))
	}
	slices.Sort(list)
	return list
}

// commitSigning commits a single map that lists the given new signing keys. It also marks the
// candidates that failed to create a key, so that their keys are renewed later. The parameter
// marked is true if those candidates are already marked.
func commitSigning(ctx context.Context, r *engine.Run, fresh map[cluster.NodeID]candmap.SigningKey, missed map[cluster.NodeID]error, marked bool) error {
	s := r.State()
	var body state.NodesCerts
	voters, ready := 0, 0
	for _, n := range s.Candidates() {
		key, ok := fresh[n.UUID]
		if n.Voter {
			voters++
		}
		if !ok {
			if missed[n.UUID] != nil && !marked {
				body.Stale = append(body.Stale, state.StaleNode{Node: n.UUID, Signing: true})
			}
			continue
		}

		if n.Voter {
			ready++
		}
		body.Certs = append(body.Certs, state.NodeCerts{Node: n.UUID, Kind: state.CertSigning, Signing: key})
	}

	switch {
	case len(body.Certs) == 0 && marked:
		return nil
	case len(body.Certs) == 0:
		return errors.New("no master candidate has made a new one")
	case !marked && ready > 0 && ready <= voters/2 && len(fresh) > 1:
		// More than one new key means that the renewal covers all candidates rather than a single node,
		// so a majority of the voters must take part.
		return fmt.Errorf("only %d of %d voters have made a new one; a majority must", ready, voters)
	}

	u := r.BuildUpdate()
	body.Job = &u
	propagation, err := r.Change(ctx, state.KindNodesCerts, body)
	if err != nil {
		return err
	}

	r.ClearUpdate()
	r.ReportPropagation(propagation)
	return nil
}

// retireSigning asks the candidates to destroy the signing keys that the map no longer lists. The
// master retries later for candidates that do not answer.
func retireSigning(ctx context.Context, r *engine.Run, left *checkpoint) error {
	bounded, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()

	s := r.State()
	renewed := slices.DeleteFunc(slices.Clone(s.Candidates()), func(n *state.Node) bool {
		return !left.Renew.coversNode(n.UUID) || slices.Contains(left.Renew.Signing, cluster.DigestOf(n.Keys.Signing))
	})
	answers := task.Collect(renewed, task.Unlimited, func(n *state.Node) (rpc.CandidateKeys, error) {
		return withRetry(r.Master, engine.IsNotReady).KeyCreate(bounded, n.UUID, KeyRequest(s, n, n.Certs.Candidate))
	})

	var missed []string
	for _, a := range answers {
		if a.Err != nil {
			missed = append(missed, fmt.Sprintf("%s: %v", a.Item.Name, a.Err))
		}
	}

	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	r.AddPhaseProgress("signing keys: retire", len(renewed), missed)
	return nil
}
