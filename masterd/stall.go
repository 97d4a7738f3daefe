package masterd

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/task"
	"rolekey/masterd/consensus"
	"rolekey/masterd/stall"
	"rolekey/rpc"
)

// This file detects and reports a stall, in which the cluster cannot make changes. Voters answer raft's
// heartbeats without using their disks, so raft keeps a leader even if failed disks prevent every
// commit. That master is left in place: no other voter could commit either, and its beacons keep the
// nodes' maps fresh. Nothing in this file changes a role.
const (
	// stallLimit is how long changes may be blocked before this node checks whether the cluster is
	// stalled. The time for this node's own disk writes is added. When a voter comes back, raft resends
	// the log only after a back-off, so stallLimit exceeds the longest such back-off.
	stallLimit = 15 * time.Second

	// stallRefresh is the interval at which the voters are queried while changes stay blocked.
	stallRefresh = 5 * time.Second
)

// obstacle describes what currently blocks the cluster's next change, as seen by this candidate. At
// most one field is set. Any progress changes the value, so a busy but healthy cluster never has the
// same obstacle for long.
type obstacle struct {
	isVacant      bool            // there is no master
	hasDiskFault  bool            // this follower cannot write its log, so it cannot see the cluster's progress
	unsignedAfter cluster.Version // the map that follows this version is committed, but lacks signatures
	uncommitted   uint64          // the index of an entry that is not committed
}

// knownStall is a report on why the cluster cannot make changes. It is valid for as long as the
// obstacle stays the same.
type knownStall struct {
	obstacle obstacle
	report   *stall.Report
}

func (m *candidate) readObstacle() obstacle {
	published := m.keeper.View().At()
	log := m.node.Stats()

	switch {
	case !m.hasMaster():
		return obstacle{isVacant: true}
	case !m.node.Leads() && m.node.Disk() != "":
		return obstacle{hasDiskFault: true}
	case m.node.State().Head().Version.Newer(published):
		return obstacle{unsignedAfter: published}
	case log.LastIndex > log.CommitIndex:
		return obstacle{uncommitted: log.CommitIndex + 1}
	}
	return obstacle{}
}

// findStall returns a report if the cluster is stalled and cannot make changes, and nil otherwise. It
// uses the last result of watchStall, and contacts no other node.
func (m *candidate) findStall() *stall.Report {
	if s := m.stall.Load(); s != nil && s.obstacle == m.readObstacle() {
		return s.report
	}
	return nil
}

// watchStall keeps the result of findStall up to date, until ctx ends.
func (m *candidate) watchStall(ctx context.Context) error {
	var last obstacle
	var since, asked time.Time
	for task.Pause(ctx, task.Align(time.Second), nil) == nil {
		switch now := m.readObstacle(); {
		case now != last:
			last = now
			since = time.Now()
			m.stall.Store(nil)
		case now == obstacle{}:
			if m.node.Leads() && m.lacksStoringMajority() {
				// Append an empty entry, since a stall shows only as an uncommitted entry, and an idle
				// cluster has none.
				m.node.Kick()
			}
		case time.Since(since) > stallLimit+m.node.Timing().Commit && time.Since(asked) >= stallRefresh:
			asked = time.Now()
			found := m.examineObstacle(ctx, now)
			if before := m.stall.Swap(found); before == nil && found != nil {
				m.log.Error("changes have stopped", zap.String("cause", found.report.Voters))
			}
		}
	}
	return context.Cause(ctx)
}

// lacksStoringMajority reports whether at least half of the voters keep failing to store the log
// entries that this leader sends.
func (m *candidate) lacksStoringMajority() bool {
	servers, _ := m.node.Servers() // a read from memory, which does not fail
	voters, stuck := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if m.node.Stuck(s.ID) {
			stuck++
		}
	}
	return preventsMajority(stuck, voters)
}

func preventsMajority(faulty, voters int) bool { return faulty > 0 && 2*faulty >= voters }

// examineObstacle queries the voters to find out why o has been blocking changes for so long, and
// returns a report. It returns nil if the problem may be limited to this node, or if the cluster lacks
// a master for a reason other than failed disks.
func (m *candidate) examineObstacle(ctx context.Context, o obstacle) *knownStall {
	if !o.isVacant && !m.node.Leads() && !m.isLeaderStalled(ctx) {
		return nil
	}

	m.lockedVoters.Store(new(m.askLocked(ctx)))
	voters := m.askVoters(ctx)
	report := &stall.Report{Voters: formatVoters(voters), Remedies: m.adviseOnStall(voters)}
	if !o.isVacant {
		report.Master = m.self.NameOf(m.keeper.View().Map.Master)
		return &knownStall{o, report}
	}

	// Count unresponsive voters as faulty only if this node is raft's leader. Any other node may be the
	// one that is cut off.
	faulty := nameVoters(voters, func(v voterReport) bool { return v.cannotStore })
	if len(faulty) > 0 && m.node.Leads() {
		faulty = nameVoters(voters, func(v voterReport) bool { return !v.canVote })
	}
	if !preventsMajority(len(faulty), len(voters)) {
		return nil
	}
	return &knownStall{o, report}
}

func (m *candidate) isLeaderStalled(ctx context.Context) bool {
	leader, _, err := consensus.ParseServerID(m.node.Leader())
	if err != nil {
		return false
	}
	seen, err := m.peers.Ask(ctx, leader)
	return err == nil && seen.Stalled
}

// serveSeen answers another candidate's status query. It adds to the reply of peers.ServeSeen whether
// this node considers the cluster stalled.
func (m *candidate) serveSeen(ctx context.Context, q *rpc.Request) (any, error) {
	answer, err := m.peers.ServeSeen(ctx, q)
	if reply, ok := answer.(rpc.SeenReply); ok {
		reply.Stalled = m.findStall() != nil
		return reply, err
	}
	return answer, err
}

// adviseOnStall returns the remedies for a cluster that cannot make changes, the safest first.
func (m *candidate) adviseOnStall(voters []voterReport) []finding.Remedy {
	var list []finding.Remedy
	for _, step := range m.listVoterRepairs(voters) {
		list = append(list, finding.GiveAdvice(step))
	}
	if len(list) == 0 {
		list = append(list, finding.GiveAdvice("run journalctl --unit=rolekey-masterd on the voters to find the cause"))
	}

	list = append(list, stall.AdviseDeny())
	return append(list, adviseOnLostDisks(voters)...)
}

// adviseOnLostDisks returns the steps for recovering the cluster if some voters cannot write their raft
// logs, and nil otherwise. The first step is to stop those voters, because a recovery is refused while
// they keep a leader in place.
func adviseOnLostDisks(voters []voterReport) (list []finding.Remedy) {
	condition := "only if no majority of the voters can be repaired"
	for _, name := range nameVoters(voters, func(v voterReport) bool { return v.cannotStore }) {
		list = append(list, finding.RunOnNode(name, "systemctl stop rolekey-masterd").WithCondition(condition))
		condition = "then"
	}
	if len(list) == 0 {
		return nil
	}

	// The master has every committed change, so it is the best place for the recovery.
	where := "a master candidate whose disk works"
	otherwise := `, or "Runbook: all candidates lost" if there is none`
	if i := slices.IndexFunc(voters, func(v voterReport) bool { return v.isMaster && v.canVote }); i >= 0 {
		where, otherwise = voters[i].name, ""
	}
	advice := "run gnt-cluster recover on " + where + `; follow "Runbook: lost majority" in the manual` + otherwise
	return append(list, finding.GiveAdvice(advice).WithCondition("then"))
}

// runUnlessStalled runs request, which waits for a commit or for signatures, and cancels it with an
// explanation if the cluster is stalled. Even during a known stall, each request may run for
// stallLimit, because a voter may just have been repaired.
func runUnlessStalled[T any](ctx context.Context, m *candidate, request func(context.Context) (T, error)) (T, error) {
	const outcome = "this change may still take effect later"
	var watcher task.Fanout
	defer watcher.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	watcher.Go(func() {
		for pause := stallLimit; task.Pause(ctx, pause, nil) == nil; pause = time.Second {
			if report := m.findStall(); report != nil {
				cancel(report.Refuse(outcome))
				return
			}
		}
	})

	result, err := request(ctx)
	if cause := context.Cause(ctx); err != nil && errors.As(cause, new(stall.Error)) {
		cluster.MarkUnsure(ctx)
		return result, cause
	}
	if report := m.findStall(); report != nil && cluster.CodeOf(err) == cluster.CodeNoQuorum {
		cluster.MarkUnsure(ctx)
		return result, report.Refuse(outcome)
	}
	return result, err
}

// FindStall implements rapi.Backend. It returns a report if the cluster is stalled and
// cannot make changes, and nil otherwise.
func (d *Daemon) FindStall() *stall.Report {
	m := d.current()
	if m == nil {
		return nil
	}
	report := m.findStall()
	if l := m.leadership.holder(); l != nil && report == nil {
		return l.FindParked()
	}
	return report
}
