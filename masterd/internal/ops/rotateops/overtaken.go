package rotateops

import (
	"context"
	"fmt"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/rotator"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// A revocation suspends a renewal. A candidate that loses its role then knows the secrets that the
// renewal has put into the replicated state. The loss itself replaces the gossip key and the
// authorities for services where that is needed. This file deals with the other two.

// listFormerCandidates returns the nodes that have lost the role since the job began. The record
// counts whole seconds, so it may also name one that lost it just before.
func listFormerCandidates(r *engine.Run) (names []cluster.Name) {
	s := r.State()
	j := s.Jobs[r.Job.ID]
	if j == nil {
		return nil
	}
	for _, k := range s.ListRevocations().Keys {
		if k.Credential == remaining.Certificate && !k.Node.IsZero() && !k.Time.Before(candmap.Stamp(j.Start)) {
			names = append(names, cluster.Name(k.Holder.Name))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// dropKnownCA drops a next authority whose key a former candidate may know. It waits until raft has
// removed that node, which would get the following key, too.
func dropKnownCA(ctx context.Context, r *engine.Run) error {
	if len(listFormerCandidates(r)) == 0 {
		return nil
	}
	if r.State().CA.Next != nil {
		if err := commitCAChange(ctx, r, state.CAChange{Step: state.CAAbort}); err != nil {
			return err
		}
	}
	return r.AwaitRaft(ctx, engine.RaftLimit, rotator.CheckReplicas)
}

// warnOfKnownCA names the former candidates that may know the key of the authority that issues. Root
// decides about another one: each change concerns the clients of the remote API, and none can begin
// while an offline node needs the previous authority.
func warnOfKnownCA(r *engine.Run) {
	for _, name := range listFormerCandidates(r) {
		r.MarkIncomplete(name)
		r.Log(fmt.Sprintf(" - WARNING: Node %s has lost its role during this renewal, and may know the key of the new authority: "+
			"repeat gnt-cluster renew-crypto --new-cluster-certificate", name))
	}
}

// listKnownShared returns the shared SSH keys that a renewal must not keep, because a former candidate
// may know them. The loss of the role has not replaced them if it failed or had --no-rotate.
func listKnownShared(r *engine.Run, left *checkpoint) []cluster.SSHKey {
	if left.Renew == nil || len(r.State().Shared) == 0 || len(listFormerCandidates(r)) == 0 {
		return nil
	}
	return roles.SharedSSHKeys(r.State())
}
