package jobs

import (
	"context"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/engine"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// mayRollBack reports whether the renewal has been canceled and can still be undone, because the map
// still lists the old SSH keys.
func (g *SSHRotation) mayRollBack() bool {
	return g.left.Renew != nil && g.IsCanceling() && !slices.ContainsFunc(g.State().Candidates(), func(n *state.Node) bool {
		return g.left.Renew.coversNode(n.UUID) && len(n.Keys.SSH) > 0 && len(g.listKept(n)) == 0
	})
}

// listKept returns the keys that a node had when the renewal began and still has.
func (g *SSHRotation) listKept(n *state.Node) []cluster.SSHKey {
	return slices.DeleteFunc(slices.Clone(n.Keys.SSH), func(k cluster.SSHKey) bool { return !roles.HasSSHKey(g.old, k) })
}

// rollBack undoes a canceled renewal by restoring the old SSH keys and the cluster parameters.
//
// The nodes must also discard their new keys. A node destroys a key when the key disappears from the
// map. If the new keys are not in the map yet, rollBack therefore adds them first and then removes them
// again.
func (g *SSHRotation) rollBack(ctx context.Context) error {
	_, err := g.commitKeys(ctx, g.selectBoth)
	if err != nil && !isRefused(err) {
		return err
	}

	_, err = g.commitKeys(ctx, func(_ *state.State, n *state.Node) []cluster.SSHKey {
		if old := g.listKept(n); len(old) > 0 {
			return old
		}
		return n.Keys.SSH
	})
	if err != nil {
		return err
	}

	s := g.State()
	was := g.left.Renew.SSHWas
	if was != nil && *was != s.Params.SSH().KeySpec() {
		patch := state.ParamsPatch{SSHKey: was}
		if _, err := g.CommitPhase(ctx, state.KindParamsChange, func(u *state.JobUpdate) any { return state.ParamsChange{Params: patch, Job: u} }); err != nil {
			return err
		}
	}

	keep := slices.DeleteFunc(slices.Clone(s.Shared), func(k state.SharedKey) bool { return !roles.HasSSHKey(g.old, k.Public) })
	if len(keep) < len(s.Shared) {
		if _, err := g.CommitPhase(ctx, state.KindSharedKeys, func(u *state.JobUpdate) any { return state.SharedKeysChange{Keys: keep, Job: u} }); err != nil {
			return err
		}
	}

	return engine.ErrCanceled
}
