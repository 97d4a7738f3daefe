package rolekeys

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/pending"
	"rolekey/internal/task"
	"rolekey/noded/rootkey"
	"rolekey/rpc"
)

const (
	// strayAge is how long candidate keys may exist without being listed in the map before they are
	// destroyed. That is ample, since a promotion takes seconds and an interrupted one is repeated.
	strayAge = 10 * time.Minute

	// cleanupInterval is the interval at which Run checks for keys to destroy. cleanupRetry is the initial
	// retry delay after a failure.
	cleanupInterval = time.Minute
	cleanupRetry    = 2 * time.Second
)

// ServeDestroy handles the master's request to destroy this node's candidate keys. It refuses while the
// map still lists this node as a candidate.
func (k *Keys) ServeDestroy(ctx context.Context, q *rpc.Request) (any, error) {
	if err := q.Decode(new(struct{})); err != nil {
		return nil, err
	}

	var reply rpc.KeyDestroyReply
	err := rpc.Effect(ctx, func() (err error) {
		if err := k.lockKeys(ctx); err != nil {
			return err
		}
		defer k.unlockKeys()

		if k.cfg.Identity.Candidate(k.cfg.View()) {
			return cluster.Errorf(cluster.CodeConflict, "the map still names this node as a candidate")
		}
		reply, err = k.destroy(ctx)
		return err
	})
	return reply, err
}

// destroy destroys this node's candidate keys and writes the result to the audit log. It first sends
// the current map to masterd, which may not have it yet and must stop using the keys.
func (k *Keys) destroy(ctx context.Context) (rpc.KeyDestroyReply, error) {
	if v := k.cfg.View(); v.Map != nil {
		if err := k.cfg.Tell(ctx, v); err != nil && ctx.Err() == nil {
			k.cfg.Log.Warn("masterd does not follow the map", zap.Error(err))
		}
	}

	reply, err := DestroyAll(ctx, k.cfg.SSH, k.cfg.Masterd)
	if len(reply.Removed) > 0 || len(reply.Problems) > 0 || err != nil {
		failed := err
		if len(reply.Problems) > 0 {
			failed = errors.Join(err, fmt.Errorf("%q", reply.Problems))
		}
		k.cfg.Audit(ctx, audit.KeysDestroyed, reply.Removed, failed)
	}

	if len(reply.Removed) > 0 {
		k.cfg.Log.Info("keys of the candidate role are destroyed", zap.Strings("files", reply.Removed))
	}
	return reply, err
}

// DestroyAll destroys all keys of a candidate, whatever the map says. If it cannot
// destroy some, it still destroys the others.
func DestroyAll(ctx context.Context, ssh *rootkey.Set, masterd interface {
	DestroyKeys(context.Context) (rpc.KeyDestroyReply, error)
},
) (rpc.KeyDestroyReply, error) {
	first := rpc.Destroyed(ssh.Destroy())
	reply, err := masterd.DestroyKeys(ctx)
	reply.Removed = append(first.Removed, reply.Removed...)
	reply.Problems = append(first.Problems, reply.Problems...)
	return reply, err
}

// Run destroys obsolete keys until ctx is done: all candidate keys after this node is demoted, SSH keys
// that were replaced, and keys left over from an interrupted promotion.
func (k *Keys) Run(ctx context.Context) error {
	retry := cleanupRetry
	for {
		pause := cleanupInterval
		input := k.readCleanupInput()
		if k.cleanUp(ctx) {
			k.progress.Finish(input, nil)
			retry = cleanupRetry
		} else {
			k.progress.Finish(input, errCleanupFailed)
			pause = retry
			retry = task.Backoff{First: cleanupRetry, Max: cleanupInterval}.Next(retry)
		}

		if err := task.Pause(ctx, pause, k.wakeRun); err != nil {
			return err
		}
	}
}

// cleanupInput is the state from which a cleanup pass decides which keys to destroy.
type cleanupInput struct {
	view  *candmap.View
	fresh bool
}

var errCleanupFailed = errors.New("a file of the keys cannot be removed or written; noded's log names it")

func (k *Keys) readCleanupInput() cleanupInput { return cleanupInput{k.cfg.View(), k.cfg.Fresh()} }

// ListPending reports the cleanup of keys as pending work until it has succeeded for the map in force.
func (k *Keys) ListPending() []pending.Work {
	return k.progress.Report(pending.RoleKeys, k.readCleanupInput())
}

// cleanUp makes one cleanup pass: it destroys the keys that this node must not have, and repairs
// incomplete files of the remaining SSH keys. It reports whether it succeeded.
func (k *Keys) cleanUp(ctx context.Context) bool {
	if k.lockKeys(ctx) != nil {
		return false
	}
	defer k.unlockKeys()

	if v := k.cfg.View(); k.cfg.Identity.Candidate(v) {
		k.lost.Store(false)
		retired := k.retire(ctx, v)
		return k.completeFiles() && retired
	}

	if !k.hasStrays() {
		return true
	}

	reply, err := k.destroy(ctx)
	if err == nil && len(reply.Problems) == 0 {
		k.lost.Store(false)
		return true
	}

	if ctx.Err() == nil {
		k.cfg.Log.Warn("keys of the lost role are not destroyed yet", zap.Strings("problems", reply.Problems), zap.Error(err))
	}
	return false
}

// retire destroys this node's SSH keys that the map has stopped listing, and reports whether it
// succeeded.
func (k *Keys) retire(ctx context.Context, v *candmap.View) bool {
	// A key that no map has listed is destroyed if it predates this cutoff. Leave the cutoff zero if
	// the map is stale, because a newer map may list the key.
	var before time.Time
	if k.cfg.Fresh() {
		before = k.cfg.Now().Add(-strayAge)
	}

	removed, problems := k.cfg.SSH.Retire(k.listedIn(v), k.cfg.Identity.Node, before)
	if len(removed)+len(problems) == 0 {
		return true
	}

	err := errors.Join(problems...)
	k.cfg.Audit(ctx, audit.KeysDestroyed, removed, err)
	k.cfg.Log.Info("an SSH key that was replaced is destroyed", zap.Strings("keys", removed), zap.Error(err))
	k.cfg.Changed()
	return err == nil
}

// completeFiles repairs SSH key files that a failed write left incomplete, and reports whether it
// succeeded.
func (k *Keys) completeFiles() bool {
	moved, err := k.cfg.SSH.CompleteFiles(k.cfg.Identity.Node)
	if err != nil {
		k.cfg.Log.Warn("the files of this node's SSH keys are not in order", zap.Error(err))
	}
	if moved {
		k.cfg.Changed()
	}
	return err == nil
}

// hasLost reports whether this node was demoted and may still have its candidate keys. masterd installs
// a candidate certificate only while the map lists the node as a candidate. So if the certificate
// exists and v does not list the node as a candidate, the node was demoted. Keys without a certificate
// prove nothing: they may belong to a promotion in progress.
func (k *Keys) hasLost(v *candmap.View) bool {
	return !k.cfg.Identity.Candidate(v) && (k.lost.Load() || atomicfile.Exists(k.cfg.Certificate))
}

// hasStrays reports whether this node has candidate keys that must be destroyed because it is not a
// candidate. A stale map may be too old to show a promotion, so with a stale map the result is true
// only if the node was demoted since noded started.
func (k *Keys) hasStrays() bool {
	v := k.cfg.View()
	switch {
	case v.Map == nil:
		return false
	case k.cfg.Identity.Candidate(v):
		k.lost.Store(false)
		return false
	case k.lost.Load():
		return true
	default:
		return k.cfg.Fresh() && (k.hasLost(v) || k.allBefore(k.cfg.Now().Add(-strayAge)))
	}
}

// allBefore reports whether this node has candidate keys, and all of them have been unchanged since the
// given time.
func (k *Keys) allBefore(limit time.Time) bool {
	found := false
	for _, h := range k.cfg.SSH.Held() {
		if h.Path != "" {
			// Key files are checked in the next loop, which also covers files without a usable key.
			continue
		}
		if h.Changed.After(limit) {
			return false
		}
		found = true
	}

	for _, p := range k.Files() {
		changed, err := k.cfg.FileTime(p)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil || changed.After(limit) {
			return false
		}
		found = true
	}

	return found
}
