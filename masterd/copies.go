package masterd

import (
	"context"
	"errors"
	"sync"
	"syscall"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/readiness"
	"rolekey/internal/statecopy"
	"rolekey/internal/task"
	"rolekey/internal/times"
	"rolekey/masterd/consensus"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// This file collects the facts from which package statecopy decides where to recover.

// logEndCache keeps the last answer of serveLogEnd, so that a caller cannot make this node replay
// the same log again and again.
type logEndCache struct {
	mu  sync.Mutex
	at  consensus.Mark
	end statecopy.End
}

// serveLogEnd tells another candidate from which state a recovery on this node would continue.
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

// findLogEnd returns where a replayed log ends.
func findLogEnd(s *state.State, at consensus.Position) statecopy.End {
	if !s.Founded() {
		return statecopy.End{}
	}
	return statecopy.End{Map: s.Head().Version, Hash: s.Head().Hash, Index: max(at.LastIndex, at.SnapshotIndex)}
}

// findLastChange returns the time of the last change that somebody asked for. If the log after the
// snapshot has none, it takes the latest such time that the state has recorded.
func findLastChange(s *state.State, at consensus.Position) time.Time {
	if !at.Changed.IsZero() {
		return at.Changed
	}

	last := s.Cluster.Created
	for _, j := range s.Jobs {
		if j.Actor != state.SelfActor {
			last = times.PickLater(last, j.Received)
		}
	}
	for _, a := range s.Admins {
		last = times.PickLater(last, a.Changed)
	}
	for _, u := range s.RAPI.Users {
		last = times.PickLater(last, u.Changed)
	}
	if s.Grants != nil {
		for _, v := range s.Grants.Values {
			last = times.PickLater(last, v.Changed)
		}
	}
	return last
}

// describeOwnCopy returns a report without the other candidates. If the state cannot be read, it
// returns the error, and a report that has only the backup.
func (d *Daemon) describeOwnCopy(ctx context.Context) (statecopy.Report, error) {
	var r statecopy.Report
	if note := readiness.ReadNote(d.cfg.Paths.BackupNote()); note != nil {
		r.Backup = statecopy.Backup{Time: note.Time, Map: note.Version, Index: note.Index}
	}

	// bbolt leaks a memory mapping at each attempt to open a damaged file.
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

// askForCopies asks the other candidates about their copies. It also returns the name of a candidate
// that works as master, or did within the last lease, or "".
func (d *Daemon) askForCopies(ctx context.Context) (copies []statecopy.Peer, master cluster.Name, err error) {
	self := d.noded.Node()
	if self == nil {
		return nil, "", nil
	}
	m := d.current()
	if m == nil {
		m = &candidate{d: d, self: self, keeper: self.Keeper, log: d.log}
		defer func() { _ = m.close() }() // it has only clients
		if err := m.connect(); err != nil {
			return nil, "", err
		}
	}

	for _, a := range task.Map(d.listOtherCandidates(self), task.Unlimited, func(c candmap.Candidate) copyAnswer { return m.askForCopy(ctx, c) }) {
		copies = append(copies, a.Peer)
		if a.leads {
			master = a.Name
		}
	}
	return copies, master, nil
}

// copyAnswer is what askForCopy has learned about one candidate.
type copyAnswer struct {
	statecopy.Peer
	leads bool
}

func (m *candidate) askForCopy(ctx context.Context, c candmap.Candidate) copyAnswer {
	a := copyAnswer{Peer: statecopy.Peer{Name: c.Name}}
	seen, err := m.peers.Ask(ctx, c.UUID)
	if err != nil {
		a.leads = c.UUID == m.keeper.View().Map.Master && m.keeper.Fresh() && !errors.Is(err, syscall.ECONNREFUSED)
		return a
	}
	a.leads = seen.Leads != nil && *seen.Leads
	a.HasLog = seen.Last > 0
	a.CannotStore = seen.Disk != ""

	// Older releases do not have this method. After any failure, the age of the copy stays unknown.
	var end statecopy.End
	if err := m.client.Call(ctx, rpc.Target{Node: c.UUID, Daemon: rpc.Masterd}, rpc.MethodLogEnd, "", nil, &end); err == nil {
		a.End = &end
	}
	return a
}
