package jobs

import (
	"context"

	"rolekey/masterd/engine"
	"rolekey/masterd/state"
)

// keepLastUnlockKey prepares a change of people whose preview is after. Below feature level
// state.LevelRevokedRecipients, the state refuses to remove the last recipient key under autolock, even
// if it is revoked as a login. The preview then has that key as the cluster's unlock key, and
// keepLastUnlockKey commits this first. A dry run only assumes it, until undo is called.
func keepLastUnlockKey(ctx context.Context, r *engine.Run, before, after *state.State) (undo func(), err error) {
	if before.Lock.Shared != "" || after.Lock.Shared == "" {
		return func() {}, nil
	}

	r.Log(" - INFO: No other key can unlock the master candidates, so the revoked key stays as the cluster's unlock key")
	change := state.LockChange{Shared: &after.Lock.Shared}
	if r.DryRun {
		return r.AssumeCommand(state.KindLock, change), nil
	}

	_, err = r.Change(ctx, state.KindLock, change)
	return func() {}, err
}
