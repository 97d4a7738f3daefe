package masterd

import (
	"context"
	"errors"
	"os"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/bootstrap"
	"rolekey/masterd/consensus"
	"rolekey/masterd/recovery"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/seal"
)

// errInCluster is returned for an attempt to create or restore a cluster on a machine that already
// belongs to one.
var errInCluster = cluster.Errorf(cluster.CodeConflict, "this node already belongs to a cluster").
	WithHint("noded status says where this machine stands")

// bootstrap creates a new cluster with this node as its only member.
func (d *Daemon) bootstrap(_ context.Context, r *rpc.BootstrapRequest) (any, error) {
	if err := d.refuseLostFolder(); err != nil {
		return nil, err
	}
	if d.noded.Node() != nil {
		return nil, errInCluster
	}
	return bootstrap.Run(d.cfg.Paths, d.vault, r)
}

// refound restores a cluster from a backup on this machine.
func (d *Daemon) refound(ctx context.Context, r *rpc.RefoundRequest) (any, error) {
	// A node may test its backup before it leaves the cluster and restarts masterd.
	isRehearsal := r.DryRun && d.noded.Node() != nil
	if err := d.refuseLostFolder(); err != nil && !isRehearsal {
		return nil, err
	}

	if r.DryRun {
		return d.recovery.Refound(ctx, r)
	}
	if d.noded.Node() != nil {
		return nil, errInCluster
	}
	if err := d.use(ctx); err != nil {
		return nil, err
	}
	defer d.unuse()
	return d.recovery.Refound(ctx, r)
}

// revive recovers a cluster that has lost its majority, so that it continues from this node alone. It
// is called twice. Without a payload in r, it returns the map that the recovery keys must sign. With
// the signed map, it commits the recovery.
func (d *Daemon) revive(ctx context.Context, r *rpc.ReviveRequest) (any, error) {
	if reply, ok := d.recovery.Committed(); ok {
		// An earlier call committed the recovery, but was interrupted before noded received the map.
		return reply, nil
	}
	if err := d.needsRecovery(ctx); err != nil {
		return nil, err
	}

	if len(r.Payload) == 0 {
		return d.planRecovery(ctx, r)
	}

	resume, err := d.suspend(ctx)
	if err != nil {
		return nil, err
	}
	defer resume()

	reply, err := d.recovery.Commit(r)
	if err == nil {
		d.reverted.Store(false)
		d.setProblem(nil)
	}
	return reply, err
}

// planRecovery returns the recovery map to be signed, together with what the administrator must know
// about the other candidates: how recent their copies of the state are, and which are locked.
func (d *Daemon) planRecovery(ctx context.Context, r *rpc.ReviveRequest) (rpc.ReviveReply, error) {
	plan, err := d.planFromOwnCopy(ctx, r)
	if isDamage(err) {
		return plan, refuseDamaged(err).WithHint("%s", d.adviseStopped(ctx, damagedRemedy))
	}
	if err != nil {
		return plan, err
	}

	report, err := d.describeOwnCopy(ctx)
	if err != nil {
		return plan, err
	}
	report.IsOutdated = report.IsOutdated || plan.Behind
	report.Peers, _, err = d.askForCopies(ctx)
	plan.Copies = &report

	if m := d.current(); m != nil {
		// masterd has to ask, not noded, because nodes tell only candidates whether they are locked.
		plan.Locked = m.askLocked(ctx)
	}
	return plan, err
}

func (d *Daemon) planFromOwnCopy(ctx context.Context, r *rpc.ReviveRequest) (rpc.ReviveReply, error) {
	read, end, err := d.stateReader(ctx)
	if err != nil {
		return rpc.ReviveReply{}, err
	}
	defer end()
	return d.recovery.Plan(r, read)
}

// needsRecovery returns nil if a recovery may run on this node. It returns an error if the voters have
// a leader, or if the recovery would erase a better copy of the state.
//
// A hostile candidate could block the recovery by claiming to have a better copy. So the other
// candidates' copies are considered only if this node's disk was restored to an older state.
func (d *Daemon) needsRecovery(ctx context.Context) error {
	if d.isReverted() {
		return d.refuseOutdatedRecovery(ctx)
	}
	m := d.current()
	if m == nil {
		return nil
	}
	node, _, err := consensus.ParseServerID(m.node.Leader())
	if err != nil {
		return m.refuseLostLog()
	}

	name := node.String()
	if c := m.keeper.View().Map.Candidate(node); c != nil {
		name = string(c.Name)
	}
	if report := m.findStall(); report != nil {
		return cluster.Errorf(cluster.CodeConflict, "changes have stopped, but the voters still have a leader, %s", name).
			WithHint("%s", report.FormatRemedies())
	}
	return cluster.Errorf(cluster.CodeConflict, "the voters have a leader, %s: this cluster needs no recovery", name)
}

// refuseLostLog refuses a recovery of the cluster if raft.db was deleted or replaced while this
// candidate had the file open. The recovery is planned from the open file, but closing that file would
// lose the log. The cluster would then continue from the last snapshot instead of the planned state.
func (m *candidate) refuseLostLog() error {
	if info, err := os.Stat(m.d.cfg.Paths.RaftDB()); err == nil && os.SameFile(info, m.logFile) {
		return nil
	}
	return cluster.Errorf(cluster.CodeConflict, "raft.db was deleted or replaced, so a recovery here would lose what only the running masterd has").
		WithHint("run gnt-cluster backup here before masterd restarts, and then follow %s", rpc.NoMasterRunbook)
}

// suspend stops the running candidate, if any, and keeps it from starting until resume is called.
func (d *Daemon) suspend(ctx context.Context) (resume func(), err error) {
	d.suspended.Store(true)
	task.Poke(d.changed)
	if err := d.use(ctx); err != nil {
		d.suspended.Store(false)
		task.Poke(d.changed)
		return nil, err
	}
	return func() {
		d.suspended.Store(false)
		d.unuse()
		task.Poke(d.changed)
	}, nil
}

// candidatePoll is the interval at which stateReader checks whether the candidate has finished starting
// or stopping.
const candidatePoll = 50 * time.Millisecond

// stateReader returns a function that reads the state from disk. After reading, the caller must call
// the second returned function.
//
// A running candidate keeps running during the read. If it were restarted, it would forget which log
// entries are committed, and a cluster without a majority has no leader to supply that information. The
// node would then show, and back up, an older state than before.
func (d *Daemon) stateReader(ctx context.Context) (read recovery.StateReader, end func(), err error) {
	for {
		if m := d.current(); m != nil {
			return m.readState, func() {}, nil
		}
		select {
		case d.using <- struct{}{}:
			return d.recovery.StateOnDisk, d.unuse, nil
		default:
		}

		if err := task.Pause(ctx, candidatePoll, nil); err != nil {
			return nil, nil, err
		}
	}
}

// readTries is the maximum number of attempts that readState makes.
const readTries = 5

// readState reads the state from disk while raft is running. It tries again if raft takes a snapshot or
// changes the log during the read.
func (m *candidate) readState(*seal.Keyring) (*state.State, consensus.Position, error) {
	failed := error(cluster.Errorf(cluster.CodeBusy, "this candidate's state is changing").WithHint("run the command again"))
	for range readTries {
		s, at, err := consensus.Replay(m.store, m.snaps)
		after, probeErr := consensus.Probe(m.store, m.snaps)
		if err = errors.Join(err, probeErr); err != nil {
			failed = err
		} else if after.LastIndex == at.LastIndex && after.SnapshotIndex == at.SnapshotIndex {
			return s, at, nil
		}
	}
	return nil, consensus.Position{}, failed
}

// mapForStaleNoded returns masterd's copy of the newest map and beacon if v shows that noded's map is
// stale, as it is just after a restart of noded. Both are signed and dated, so noded can verify them.
// The result is nil if masterd knows no more than noded.
//
// masterd knows more if it has a newer map, or if it is the master. If this node is the only candidate,
// noded has nobody else to ask. Any other masterd has its map only from noded, which may have read it
// from a disk that failed to store a later revocation. That copy must not renew noded's lease.
func (d *Daemon) mapForStaleNoded(v *rpc.LocalViewReply) *rpc.MapPull {
	self := d.noded.Node()
	if v.Fresh || !self.Same(v) {
		return nil
	}
	held := self.Keeper.View()
	if held.Map == nil {
		return nil
	}

	m := d.current()
	isMaster := m != nil && m.leadership.holder() != nil
	if held.Map.Hash == v.Map.Hash() && !isMaster {
		return nil
	}

	news := &rpc.MapPull{Maps: []candmap.Envelope{held.Map.Envelope}}
	if b, ok := self.Keeper.Beacon(); ok {
		news.Beacon = &b
	}
	return news
}
