package jobs

import (
	"context"
	"encoding/json"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// isSharing reports whether candidates share an SSH key.
func isSharing(r *engine.Run) bool {
	s := r.State()
	return s.Params.SSHSetup && (s.Params.SSHKeyMode == cluster.KeyShared || len(s.Shared) > 0)
}

// addSharedKeyStep adds a job step that replaces the candidates' shared SSH key, if there is one, after
// a demotion. With --no-rotate, it only reports a warning.
//
// The demoted node knows the old key, and the other nodes still accept that key from any candidate's
// address. The new step therefore runs first, before any step that waits for the demoted node.
func addSharedKeyStep(r *engine.Run, left *engine.Checkpoint) {
	switch {
	case !isSharing(r):
		return
	case r.NoRotate:
		warnOfSharedKey(r, left.Node.Name)
		return
	}
	retireSharedKeys(left, roles.SharedSSHKeys(r.State()))
}

// warnOfSharedKey warns that node, a former candidate, still knows the shared SSH key.
func warnOfSharedKey(r *engine.Run, node cluster.Name) {
	r.ReportWarning("shared-key-known", finding.AboutNode(node, "anybody with this key and the address of a candidate can still log in to every node"),
		"knows the SSH key that the master candidates share", finding.RunInCluster("gnt-cluster renew-crypto --new-ssh-keys").WithCondition("to replace it"))
}

// retireSharedKeys inserts a step that replaces the given shared SSH keys before the job's other
// remaining steps. The step does not wait for logins in progress.
func retireSharedKeys(left *engine.Checkpoint, keys []cluster.SSHKey) {
	prependSSHStep(left, rotationNote{Retire: keys, Now: true})
}

func prependSSHStep(left *engine.Checkpoint, note rotationNote) {
	left.Steps = append([]roles.Step{{Kind: stepSSHKeys}}, left.Steps...)
	left.AddNote(note)
}

// checkNoRotate validates the --no-rotate option, which keeps the shared SSH key after a demotion. The
// option is refused over the remote API, and if the candidates share no key.
func checkNoRotate(r *engine.Run) error {
	switch {
	case r.NoRotate && r.RAPI:
		return ops.Prereq(roles.WrongState, "Only root on the master may leave the shared SSH key as it is")
	case r.NoRotate && !isSharing(r):
		return ops.Prereq(roles.WrongInput, "There is nothing to be left unrotated: every master candidate has an SSH key of its own")
	}
	return nil
}

// planSSHKeys implements the operation that brings the candidates' SSH keys into line with the cluster
// parameters. The master submits it if a node was unreachable when the keys were replaced, or if a
// node's key has gone missing.
func planSSHKeys(ctx context.Context, r *engine.Run, _ ops.NoRequest) (json.RawMessage, error) {
	if r.DryRun {
		r.LogDryRun("bring the SSH keys of the master candidates to what the parameters want")
		return json.RawMessage("null"), nil
	}
	return r.Commit(ctx, r.NewCheckpoint(stepSSHKeys), engine.UpdateOnly)
}

// followSettings adds a job step that replaces the candidates' SSH keys, if the change of the cluster
// parameters from s.Params to after requires new keys.
func followSettings(left *engine.Checkpoint, s *state.State, after state.Params) {
	before, next := s.Params.SSH(), after.SSH()
	var note rotationNote
	switch {
	case before.Storage != next.Storage && s.Lock.On:
		// The keys were readable on locked disks, so even a candidate that does not answer loses its key.
		note.Retire = append(roles.WithoutSSHKeys(roles.SharedSSHKeys(s), listSSHKeys(s)), listSSHKeys(s)...)
	case before.Storage != next.Storage:
		// Replace the shared keys too. A key that has been stored on disk must not be reused as a
		// memory-only key.
		note.Retire = roles.SharedSSHKeys(s)
	case s.Params.SSHSetup == after.SSHSetup && before.KeyMode == next.KeyMode && before.KeySpec() == next.KeySpec():
		return
	}

	if after.SSHSetup {
		note.Replaces = listSSHDigests(s)
	}
	prependSSHStep(left, note)
}
