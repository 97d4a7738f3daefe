package leader

import (
	"context"
	"strings"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/readiness"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/access"
	"rolekey/masterd/health"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// AssessHealth returns the health of the cluster, based on what this master has already collected. It
// does not contact any node.
func (l *Leader) AssessHealth(st *state.State) *health.Assessment {
	f := l.collectHealthFacts(st)
	f.Remaining = l.Remaining()
	f.Rotations = l.Rotations()
	f.Services = l.rotator.ListServices(st)
	f.GrantFaults = l.rotator.ListFaults(st)

	gaps, areLasting := access.DescribeGaps(l.observeAccess())
	f.NotChecked = gaps.SelectCode(remaining.CodeNotSearched)
	f.HasOnlyLastingGaps = areLasting
	return health.Assess(f)
}

// AssessNodes is a cheaper form of AssessHealth. It does not examine CA rotations, services, or which
// revoked credentials may still work. None of these affects the health of an individual node.
func (l *Leader) AssessNodes(st *state.State) *health.Assessment {
	return health.Assess(l.collectHealthFacts(st))
}

func (l *Leader) collectHealthFacts(st *state.State) health.Facts {
	f := health.Facts{State: st, Now: l.now(), Master: st.NameOf(l.cfg.Self), Leads: true}
	f.Contacts, f.Since = l.describeContacts(st)
	return f
}

func (l *Leader) describeContacts(st *state.State) (_ map[cluster.NodeID]health.Contact, since time.Time) {
	l.watch.mu.Lock()
	defer l.watch.mu.Unlock()

	contacts := make(map[cluster.NodeID]health.Contact, len(st.Nodes))
	now := time.Now()
	for id, n := range st.Nodes {
		c := l.push.contacts.getContact(id)
		seen := l.updateWatched(n, l.watch.nodes[id], now)
		out := describeAnswer(&c.Ack, l.now())
		out.Failed = c.Failures > 0
		out.Error = c.Err
		out.Enforced = seen.enforced
		if !c.applyingSince.IsZero() {
			out.ApplyingFor = l.now().Sub(c.applyingSince).Abs()
		}

		out.Masterd = seen.rateMasterd(now)
		if seen.answering && l.isUnableToStore(id, now.Sub(seen.raftChanged)) {
			out.Masterd = health.MasterdStuck
		}
		if n.Flags.MasterCandidate && l.cfg.Raft.RefusesLog(l.findServerID(id)) {
			out.Masterd = health.MasterdRefusing
		}

		out.Code = c.code
		if id == l.cfg.Self {
			out.Disk = l.cfg.Raft.FindDiskFault()
			out.MasterdAuditFails = !l.cfg.Audit.FindFailure().IsZero()
		} else if seen.answering {
			out.Disk = l.disks.getFault(n)
		}
		out.Silence = c.silence
		out.Unlocking = st.Lock.On && seen.isUnlocking(now)
		out.Clock = l.recallClock(st, n)
		out.Evicted = n.Flags.MasterCandidate && l.isEvicted(id)
		contacts[id] = out
	}
	return contacts, l.watch.began
}

// isUnableToStore reports whether a candidate fails to store the raft log although its masterd answers.
// The argument answering is how long that masterd has been reachable. A refused log entry counts as a
// failure at once. A candidate that is merely behind gets the time storingWithin to catch up, since it
// may just have been unreachable.
func (l *Leader) isUnableToStore(id cluster.NodeID, answering time.Duration) bool {
	server := l.findServerID(id)
	return l.cfg.Raft.HasRefusedEntry(server) || (answering > storingWithin && l.cfg.Raft.Stuck(server))
}

// recallClock returns how far n's last reported wall clock time differs from l.now. l.now ignores clock
// jumps until the voters have accepted the new time.
//
// Even for the master's own node, recallClock uses the reported time. All readings then normally come
// from the replies to the same beacon, so no node appears wrong if all clocks jump together. However,
// if the beacons have stopped, the master's clock may be the cause, so that clock is read directly.
func (l *Leader) recallClock(st *state.State, n *state.Node) clocks.Reading {
	r, age, _ := l.push.contacts.clocks.findReading(n, l.now())
	if head := st.HeadMap(); n.UUID == l.cfg.Self && head != nil && age > head.Lease()/2 {
		return clocks.MakeReading(n.Name, l.cfg.Now(), l.now(), 0)
	}
	return r
}

// IsUnlocking reports whether the candidate node may have been unlocked only recently, and so may not
// have its SSH key yet; see health.Contact.Unlocking.
func (v verifier) IsUnlocking(node cluster.NodeID) bool {
	contacts, _ := v.l.describeContacts(v.l.cfg.Raft.State())
	return contacts[node].Unlocking
}

// IsEvicted reports whether root on the master has evicted the candidate node.
func (v verifier) IsEvicted(node cluster.NodeID) bool { return v.l.isEvicted(node) }

// RefusesLog reports whether the candidate node refuses this master's raft log, which the status shows
// as health.MasterdRefusing.
func (v verifier) RefusesLog(node cluster.NodeID) bool {
	return v.l.cfg.Raft.RefusesLog(v.l.findServerID(node))
}

// State implements verify.Nodes. It also records what the node reports about its clock and its
// readiness for an emergency. The cluster's status then agrees with "gnt-cluster verify" without
// waiting for the next beacon.
func (v verifier) State(ctx context.Context, node cluster.NodeID) (rpc.NodeState, error) {
	defer v.l.push.probeIfLate(ctx, node)()
	began := time.Now()
	s, err := v.Nodes.State(ctx, node)
	if err == nil {
		v.l.push.contacts.clocks.noteTime(node, s.Time, time.Since(began))
		v.l.push.contacts.updateReadiness(node, func(r *readiness.Node) { *r = s.Readiness })
		if s.Forks != v.l.Contact(node).Ack.Forks {
			v.l.push.redeliverMap(ctx, node, v.l.getPublishedMap().Envelope)
		}
	}
	return s, v.l.Contact(node).markIfSlow(err)
}

// Clock implements verify.ClockReader. It also records the node's time for the cluster's status.
func (v verifier) Clock(ctx context.Context, node cluster.NodeID) (time.Time, error) {
	began := time.Now()
	reported, err := v.Nodes.Clock(ctx, node)
	if err == nil {
		v.l.push.contacts.clocks.noteTime(node, reported, time.Since(began))
	}
	return reported, err
}

// NoteOwnBackup records a backup made on this node, so that the cluster's status shows it even before
// the local noded has reported it.
func (l *Leader) NoteOwnBackup(note *readiness.BackupNote) {
	l.push.contacts.updateReadiness(l.cfg.Self, func(r *readiness.Node) { r.Backup = note })
}

func describeAnswer(ack *rpc.MapAck, now time.Time) health.Contact {
	c := health.Contact{
		Version:       ack.Version,
		Fresh:         ack.Fresh && now.Before(ack.LeaseUntil),
		Locked:        ack.MasterdLocked,
		NoSSHKey:      ack.SSHMissing,
		Applying:      isApplying(ack),
		Overruled:     ack.Overruled != nil,
		Unwritable:    sanitizeText(ack.KeysProblem),
		Denied:        sanitizeText(strings.Join(ack.Denied, ", ")),
		Refusal:       describeFirst(ack.Faults.SelectCode(fault.SSHDRefuses)),
		Unstored:      describeFirst(ack.Faults.SelectUnsaved()),
		Readiness:     ack.Readiness,
		HasFork:       ack.Forks > 0,
		TooFewAnswers: ack.TooFewAnswers,
		Release:       sanitizeText(ack.Software),

		NodedAuditFails:   ack.Audit.NodedFails,
		MasterdAuditFails: ack.Audit.MasterdFails,
		Unseen:            ack.Audit.Unseen,
	}

	if !ack.EnforcesMap() && !ack.Faults.HasCode(fault.Unfinished) {
		c.Unenforced = describeFaults(*ack)
	}
	return c
}
