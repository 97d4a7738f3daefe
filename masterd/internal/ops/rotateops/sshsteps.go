package rotateops

import (
	"context"
	"encoding/json"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// isSharing reports whether candidates share an SSH key.
func isSharing(r *engine.Run) bool {
	s := r.State()
	return s.Params.SSHSetup && (s.Params.SSHKeyMode == cluster.KeyShared || len(s.Shared) > 0)
}

// AddSharedKeyStep adds the replacement of the shared SSH key to the steps after a loss of role.
// It comes first, before any step that waits for the node: until then, the key that the
// node knows opens the other nodes from the addresses of a candidate.
func AddSharedKeyStep(r *engine.Run, left *engine.Checkpoint) {
	switch {
	case !isSharing(r):
		return
	case r.NoRotate:
		WarnOfSharedKey(r, left.Node.Name)
		return
	}
	RetireSharedKeys(left, roles.SharedSSHKeys(r.State()))
}

// WarnOfSharedKey says that a former candidate knows the shared SSH key.
func WarnOfSharedKey(r *engine.Run, node cluster.Name) {
	r.ReportWarning("shared-key-known", finding.AboutNode(node, "anybody with this key and the address of a candidate can still log in to every node"),
		"knows the SSH key that the master candidates share", finding.RunInCluster("gnt-cluster renew-crypto --new-ssh-keys").WithCondition("to replace it"))
}

// RetireSharedKeys makes the replacement of shared SSH keys the first step. It waits for no login.
func RetireSharedKeys(left *engine.Checkpoint, keys []cluster.SSHKey) {
	prependSSHStep(left, rotationNote{Retire: keys, Now: true})
}

func prependSSHStep(left *engine.Checkpoint, note rotationNote) {
	left.Steps = append([]roles.Step{{Kind: stepSSHKeys}}, left.Steps...)
	left.AddNote(note)
}

// CheckNoRotate refuses the option that leaves the shared SSH key as it is, where it must not be used.
func CheckNoRotate(r *engine.Run) error {
	switch {
	case r.NoRotate && r.RAPI:
		return ops.Prereq(roles.WrongState, "Only root on the master may leave the shared SSH key as it is")
	case r.NoRotate && !isSharing(r):
		return ops.Prereq(roles.WrongInput, "There is nothing to be left unrotated: every master candidate has an SSH key of its own")
	}
	return nil
}

// planSSHKeys replaces the SSH keys of candidates where the parameters want others. The
// master submits this operation if a node was away when keys were replaced, or has lost
// its key.
func planSSHKeys(ctx context.Context, r *engine.Run, _ ops.NoRequest) (json.RawMessage, error) {
	if r.DryRun {
		r.LogDryRun("bring the SSH keys of the master candidates to what the parameters want")
		return json.RawMessage("null"), nil
	}
	return r.Commit(ctx, r.NewCheckpoint(stepSSHKeys), engine.UpdateOnly)
}

// FollowSettings adds the step by which SSH keys follow a change of the settings, if they must.
func FollowSettings(left *engine.Checkpoint, s *state.State, after state.Params) {
	before, next := s.Params.SSH(), after.SSH()
	switch {
	case before.Storage != next.Storage: // a key that was on a disk must not become one that is kept in memory alone
		prependSSHStep(left, rotationNote{Retire: roles.SharedSSHKeys(s)})
	case s.Params.SSHSetup != after.SSHSetup || before.KeyMode != next.KeyMode || before.KeySpec() != next.KeySpec():
		prependSSHStep(left, rotationNote{})
	}
}
