package masterd

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/vault"
	"rolekey/rpc"
	"rolekey/seal"
)

// recordOpenError records err as the reason why the candidate's keys cannot be opened. It does not log the
// same reason twice in a row, because mayStart tries again at every beacon.
func (d *Daemon) recordOpenError(self *membership, err error) {
	locked := cluster.CodeOf(err) == cluster.CodeLocked
	if locked {
		err = vault.MakeLockedError(self.Name())
	}

	d.mu.Lock()
	known := d.problem != nil && d.problem.Error() == err.Error()
	d.problem = err
	d.mu.Unlock()

	switch {
	case known, errors.Is(err, vault.ErrUnsealing):
	case locked:
		d.log.Warn(err.Error(), zap.String("hint", cluster.HintOf(err)))
	default:
		d.log.Error("candidate keys cannot be opened", zap.Error(err))
	}
}

// locked reports whether this candidate waits for somebody to unlock its keys.
func (d *Daemon) locked() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.candidate == nil && cluster.CodeOf(d.problem) == cluster.CodeLocked
}

// starting reports whether masterd is not serving yet: either this node is a candidate that is not
// running, or noded has not yet told masterd about the node. In this phase, the candidate's keys may
// still turn out to be locked.
func (d *Daemon) starting() bool {
	_, err := d.running()
	return cluster.CodeOf(err) == cluster.CodeUnavailable
}

// sealedKeys returns the encrypted copies of the key that unlocks this candidate.
func (d *Daemon) sealedKeys(ctx context.Context, _ *struct{}) (any, error) {
	copies, err := d.vault.SealedLockKeys(rpc.LocalQuery(ctx, "name"))
	return rpc.SealedLockKeys{Copies: copies, People: d.vault.Unlockers()}, err
}

// unlock unlocks the candidate's keyring with the key that an administrator has supplied, and triggers
// the start of the candidate.
func (d *Daemon) unlock(ctx context.Context, r *rpc.UnlockRequest) (any, error) {
	defer clear(r.Key)
	self := d.noded.Node()
	if self == nil {
		_, err := d.running() // only to get the error that explains why
		return nil, err
	}

	reply := rpc.UnlockReply{Unlocked: d.locked()}
	err := d.vault.Unlock(seal.Context{Cluster: self.Cluster, Node: self.UUID, Incarnation: self.Incarnation}, r.Key)
	d.audit.Write(audit.Event{Act: audit.Unlock, Caller: describeLocalCaller(ctx), Target: string(self.Name())}.Of(err))
	if err != nil {
		return reply, err
	}

	if reply.Unlocked {
		d.log.Info("unlocked")
		d.setProblem(nil)
	}
	// Wake the follow loop even if the node was not marked as locked, because the loop may be just
	// about to mark it so.
	task.Poke(d.changed)
	return reply, nil
}

// noteUnsealed is called after an attempt to get the keyring's lock key from the TPM; fits is true if
// that yielded the right key. It wakes the follow loop, which either starts the candidate or records
// that it is locked.
func (d *Daemon) noteUnsealed(fits bool) {
	if fits {
		d.log.Info("unlocked by the TPM")
		d.setProblem(nil)
	}
	task.Poke(d.changed)
}

// checkEnrollable returns nil if this node has a lock key that could be sealed with the TPM, which
// requires an unlocked candidate with autolock on. Otherwise the error says what is missing.
func (d *Daemon) checkEnrollable(context.Context, *struct{}) (any, error) {
	self := d.noded.Node()
	if self == nil {
		_, err := d.running() // only to get the error that explains why
		return nil, err
	}
	if !self.Listed() {
		return nil, cluster.Errorf(cluster.CodeConflict, "this node is no master candidate, so it has no lock key").
			WithHint("on the master: gnt-node modify --master-candidate=yes %s", self.Name())
	}

	err := d.vault.Open(seal.Context{Cluster: self.Cluster, Node: self.UUID, Incarnation: self.Incarnation})
	if cluster.CodeOf(err) == cluster.CodeLocked {
		return nil, vault.MakeLockedError(self.Name())
	}
	if err != nil {
		return nil, err
	}

	ring := d.vault.Keyring()
	if ring == nil {
		return nil, errStarting
	}
	if _, locked := ring.Locked(); !locked {
		return nil, vault.ErrNoLockKey
	}
	return nil, nil
}

// enrollTPM seals the keyring's lock key with the TPM, so that this node can unlock itself after a
// reboot.
func (d *Daemon) enrollTPM(ctx context.Context, _ *struct{}) (any, error) {
	_, err := d.checkEnrollable(ctx, nil)
	if err == nil {
		err = d.tpm.Enroll(ctx)
	}
	d.audit.Write(audit.Event{Act: audit.EnrollTPM, Caller: describeLocalCaller(ctx), Target: string(d.nodeName())}.Of(err))
	return nil, err
}

// lockedLimit is the timeout for asking the voters whether they are waiting to be unlocked.
const lockedLimit = 2 * time.Second

// findLocked returns the names of the voters that are waiting to be unlocked. It queries them only if
// there is no leader or the cluster is stalled, and otherwise returns nil. The query goes to their
// noded, since a locked masterd has no key with which to serve RPC.
func (m *candidate) findLocked(ctx context.Context) []string {
	if m.isMasterExpected() && m.findStall() == nil {
		return nil
	}
	return m.askLocked(ctx)
}

// askLocked returns the names of the other voters that are locked.
func (m *candidate) askLocked(ctx context.Context) (names []string) {
	held := m.keeper.View().Map
	if held == nil {
		return nil
	}

	ctx, cancel := slack.WithTimeout(ctx, lockedLimit)
	defer cancel()
	locked := task.Map(held.Candidates, task.Unlimited, func(c candmap.Candidate) bool {
		return c.Voter && c.UUID != m.self.UUID && m.isLocked(ctx, &c)
	})

	for i, c := range held.Candidates {
		if locked[i] {
			names = append(names, string(c.Name))
		}
	}
	slices.Sort(names)
	return names
}

func (m *candidate) isLocked(ctx context.Context, c *candmap.Candidate) bool {
	var h rpc.HealthReply
	err := m.client.Call(ctx, rpc.Target{Node: c.UUID, Daemon: rpc.Noded}, rpc.MethodHealth, "", nil, &h)
	return err == nil && h.MasterdLocked
}

// locked returns the names of the voters that were waiting to be unlocked at the last check.
func (m *candidate) locked() []string {
	if names := m.lockedVoters.Load(); names != nil {
		return *names
	}
	return nil
}
