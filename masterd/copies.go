package masterd

import (
	"context"
	"errors"
	"sync"
	"syscall"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/readiness"
	"rolekey/internal/task"
	"rolekey/masterd/consensus"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// This file collects facts about each candidate's copy of the state. rpc.StateCopyReport uses them to
// decide on which candidate a recovery should run.

// logEndCache caches the last result of serveLogEnd, so that a caller cannot make this node replay the
// same raft log again and again.
type logEndCache struct {
	mu  sync.Mutex
	at  consensus.LogPosition
	end rpc.StateCopyEnd
}

// serveLogEnd tells another candidate where this node's raft log ends. If the cluster were recovered on
// this node, it would continue from that point.
func (m *candidate) serveLogEnd(context.Context, *rpc.Request) (any, error) {
	cache := &m.logEnd
	cache.mu.Lock()
	defer cache.mu.Unlock()

	if at := m.node.End(); at != cache.at {
		s, position, err := m.readState(m.ring)
		if err != nil {
			return nil, err
		}
		cache.at = at
		cache.end = findLogEnd(s, position)
	}
	return cache.end, nil
}

// findLogEnd returns the newest map and the last index of a raft log. The parameters s and at are
// the state and the position that result from replaying the log.
func findLogEnd(s *state.State, at consensus.Position) rpc.StateCopyEnd {
	if !s.Founded() {
		return rpc.StateCopyEnd{}
	}
	return rpc.StateCopyEnd{Map: s.Head().Version, Hash: s.Head().Hash, Index: max(at.LastIndex, at.SnapshotIndex)}
}

// findLastChange returns the time of the last change that a user requested. It takes that time from the
// raft log entries after the snapshot. If these entries contain no such change, it uses the timestamps
// in the state s.
func findLastChange(s *state.State, at consensus.Position) time.Time {
	if !at.Changed.IsZero() {
		return at.Changed
	}

	last := s.Cluster.Created
	for _, j := range s.Jobs {
		if j.Actor != state.SelfActor {
			last = cluster.PickLater(last, j.Received)
		}
	}
	for _, a := range s.Admins {
		last = cluster.PickLater(last, a.Changed)
	}
	for _, u := range s.RAPI.Users {
		last = cluster.PickLater(last, u.Changed)
	}
	if s.Grants != nil {
		for _, v := range s.Grants.Values {
			last = cluster.PickLater(last, v.Changed)
		}
	}
	return last
}

// describeOwnCopy returns a report on this node's copy of the state and its last backup, with Peers
// left empty. If the state cannot be read, it returns the error and a report that describes only the
// backup.
func (d *Daemon) describeOwnCopy(ctx context.Context) (rpc.StateCopyReport, error) {
	var r rpc.StateCopyReport
	if note := readiness.ReadNote(d.cfg.Paths.BackupNote()); note != nil {
		r.Backup = rpc.StateCopyBackup{Time: note.Time, Map: note.Version, Index: note.Index}
	}

	// Do not reopen a log that is known to be damaged: bbolt leaks a memory mapping at each attempt.
	if problem := d.getProblem(); isDamage(problem) {
		return r, problem
	}
	read, end, err := d.stateReader(ctx)
	if err != nil {
		return r, err
	}
	defer end()

	ring, self := d.vault.Keyring(), d.noded.Node()
	if ring == nil || self == nil {
		return r, errNotCandidate
	}
	s, at, err := read(ring)
	if err != nil {
		return r, err
	}

	r.Own = findLogEnd(s, at)
	r.Changed = findLastChange(s, at)
	r.IsOutdated = d.isReverted() || self.Keeper.View().At().Newer(r.Own.Map)
	return r, nil
}

// askForCopies asks the other candidates how recent their copies of the state are. If one of these
// candidates works as master, or did so within the last lease, the second result is its name.
func (d *Daemon) askForCopies(ctx context.Context) (copies []rpc.StateCopyPeer, master cluster.Name, err error) {
	self := d.noded.Node()
	if self == nil {
		return nil, "", nil
	}
	m := d.current()
	if m == nil {
		m = &candidate{d: d, self: self, keeper: self.Keeper, log: d.log}
		defer func() { _ = m.close() }() // this temporary candidate has only RPC clients to close
		if err := m.connect(); err != nil {
			return nil, "", err
		}
	}

	for _, a := range task.Map(d.listOtherCandidates(self), task.Unlimited, func(c candmap.Candidate) copyAnswer { return m.askForCopy(ctx, c) }) {
		copies = append(copies, a.StateCopyPeer)
		if a.leads {
			master = a.Name
		}
	}
	return copies, master, nil
}

// copyAnswer is what askForCopy has learned about one candidate.
type copyAnswer struct {
	rpc.StateCopyPeer
	leads bool
}

func (m *candidate) askForCopy(ctx context.Context, c candmap.Candidate) copyAnswer {
	a := copyAnswer{StateCopyPeer: rpc.StateCopyPeer{Name: c.Name}}
	seen, err := m.peers.Ask(ctx, c.UUID)
	if err != nil {
		a.leads = c.UUID == m.keeper.View().Map.Master && m.keeper.Fresh() && !errors.Is(err, syscall.ECONNREFUSED)
		return a
	}
	a.leads = seen.Leads != nil && *seen.Leads
	a.HasLog = seen.Last > 0
	a.CannotStore = seen.Disk != ""

	// After an error, a.End stays nil, which means that the age of the candidate's copy is unknown.
	var end rpc.StateCopyEnd
	if err := m.client.Call(ctx, rpc.Target{Node: c.UUID, Daemon: rpc.Masterd}, rpc.MethodLogEnd, "", nil, &end); err == nil {
		a.End = &end
	}
	return a
}
