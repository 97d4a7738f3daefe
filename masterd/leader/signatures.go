package leader

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// signFunc asks one voter, which may be this node, for its signature. A voter whose key is being
// replaced returns two signatures.
type signFunc func(ctx context.Context, voter cluster.NodeID, req rpc.SignRequest) ([]candmap.Signature, error)

// maxSigs is the maximum number of signatures that are checked in one voter's reply.
const maxSigs = 2

// listVoters returns the voters of all the given maps, without duplicates.
func listVoters(maps ...*candmap.Map) []cluster.NodeID {
	var ids []cluster.NodeID
	for _, m := range maps {
		for _, c := range m.Candidates {
			if c.Voter && !slices.Contains(ids, c.UUID) {
				ids = append(ids, c.UUID)
			}
		}
	}
	return ids
}

func listSigners(maps []*candmap.Map) (list []candmap.Authority) {
	for _, m := range maps {
		list = append(list, m.Authority())
	}
	return list
}

// hasQuorum reports whether env has enough signatures. Each element of authorities lists the voters of
// one map, and a majority of each list must have signed. hasQuorum only compares key IDs, so the caller
// must have verified the voters' signatures.
func hasQuorum(env candmap.Envelope, authorities []candmap.Authority) bool {
	for _, a := range authorities {
		signers := slices.DeleteFunc(slices.Clone(a.Voters), func(k candmap.SigningKey) bool { return !hasSignatureOf(env, k) })
		if len(signers) < a.Majority() {
			return false
		}
	}
	return true
}

func hasSignatureOf(env candmap.Envelope, k candmap.SigningKey) bool {
	id := candmap.KeyIDOf(k.Public())
	return slices.ContainsFunc(env.Signatures, func(s candmap.Signature) bool { return s.KeyID == id })
}

// isVoterSignature reports whether sig is a valid signature of env's payload by a voter in any of the
// given sets of voters. Other signatures must not be added to an envelope, which has room for only a
// few signatures.
func isVoterSignature(env candmap.Envelope, sig candmap.Signature, authorities []candmap.Authority) bool {
	env.Signatures = []candmap.Signature{sig}
	return slices.ContainsFunc(authorities, func(a candmap.Authority) bool { return env.Signers(a.Voters) > 0 })
}

// collectSignatures asks the given voters in parallel to sign env's payload. Each element of
// authorities lists the voters of one map. collectSignatures returns the signed envelope as soon as a
// majority of each list has signed. It ignores signatures that do not verify.
func collectSignatures(
	ctx context.Context, sign signFunc, voters []cluster.NodeID,
	authorities []candmap.Authority, env candmap.Envelope, req rpc.SignRequest,
) (candmap.Envelope, error) {
	var failed []error
	for a := range task.Stream(ctx, voters, func(ctx context.Context, v cluster.NodeID) ([]candmap.Signature, error) { return sign(ctx, v, req) }) {
		n := min(len(a.Value), maxSigs)
		good := slices.DeleteFunc(a.Value[:n:n], func(s candmap.Signature) bool { return !isVoterSignature(env, s, authorities) })
		if a.Err == nil && len(good) == 0 {
			a.Err = errors.New("its signature does not verify")
		}
		if a.Err != nil {
			failed = append(failed, fmt.Errorf("voter %s: %w", a.Item, a.Err))
			continue
		}

		env = candmap.Merge(env, good...)
		if hasQuorum(env, authorities) {
			return env, nil
		}
	}

	short := cluster.Errorf(cluster.CodeNoQuorum, "a majority of the voters did not sign version %s", req.Version)
	return env, errors.Join(append([]error{short}, failed...)...)
}
