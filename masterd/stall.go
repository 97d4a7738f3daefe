package masterd

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/masterd/consensus"
	"rolekey/masterd/internal/stall"
	"rolekey/rpc"
)

// Voters answer heartbeats without their disks, so raft keeps a leader that cannot commit. That master
// stays in office: no other voter could commit either, and its beacons keep the nodes fresh. This file
// notices such a stall and reports it. It changes no role.
const (
	// stallLimit is how long an obstacle may last, besides the time for this node's writes. It exceeds
	// raft's longest pause before it sends the log to a voter that is back.
	stallLimit = 15 * time.Second
	// stallRefresh is the pause before the voters are asked again about an obstacle.
	stallRefresh = 5 * time.Second
)

// obstacle is what the next change must wait for, as far as this candidate sees. At most one field is
// set. Progress changes the value, so a busy cluster never has the same obstacle for long.
type obstacle struct {
	isVacant      bool            // there is no master
	hasDiskFault  bool            // this follower cannot store, so its log says nothing about the cluster
	unsignedAfter cluster.Version // the committed map after this version lacks signatures
	uncommitted   uint64          // the index of an entry that is not committed
}

// knownStall is a report that holds while its obstacle lasts.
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

// findStall returns nil unless changes have stopped. It calls no node.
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
	for task.Pause(ctx, wake.Align(time.Second)) == nil {
		switch now := m.readObstacle(); {
		case now != last:
			last = now
			since = time.Now()
			m.stall.Store(nil)
		case now == obstacle{}:
			if m.node.Leads() && m.lacksStoringMajority() {
				m.node.Kick() // an idle cluster needs an entry that shows the stall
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

// lacksStoringMajority reports whether half of the voters have not stored what this leader has sent.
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

// examineObstacle asks the voters about an obstacle that has lasted. It returns nil if only this node
// may be affected, or if there is no master for other reasons than disks.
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

	// Silent voters count only on raft's leader, because any other node may be cut off itself.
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

// serveSeen adds the stall to what this candidate says about itself.
func (m *candidate) serveSeen(ctx context.Context, q *rpc.Request) (any, error) {
	answer, err := m.peers.ServeSeen(ctx, q)
	if reply, ok := answer.(rpc.SeenReply); ok {
		reply.Stalled = m.findStall() != nil
		return reply, err
	}
	return answer, err
}

// adviseOnStall returns the remedies for a stall, the safest first.
func (m *candidate) adviseOnStall(voters []voterReport) []finding.Remedy {
	var list []finding.Remedy
	for _, step := range m.listVoterRepairs(voters) {
		list = append(list, finding.GiveAdvice(step))
	}
	if len(list) == 0 {
		list = append(list, finding.GiveAdvice("run journalctl --unit=rolekey-masterd on the voters to find the cause"))
	}

	list = append(list, finding.GiveAdvice("run noded deny NAME on each node").WithCondition("to lock a person out meanwhile"))
	return append(list, adviseOnLostDisks(voters)...)
}

// adviseOnLostDisks returns the steps of a recovery, if some voters cannot store. They must stop first,
// because a recovery is refused while they follow a leader.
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

// runUnlessStalled runs a request that waits for a commit or for signatures, and ends it if changes have
// stopped. Each request gets stallLimit, because a voter may have been repaired a moment ago.
func runUnlessStalled[T any](ctx context.Context, m *candidate, request func(context.Context) (T, error)) (T, error) {
	const outcome = "this change may still take effect later"
	var watcher task.Fanout
	defer watcher.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	watcher.Go(func() {
		for pause := stallLimit; task.Pause(ctx, pause) == nil; pause = time.Second {
			if report := m.findStall(); report != nil {
				cancel(report.Refuse(outcome))
				return
			}
		}
	})

	result, err := request(ctx)
	if cause := context.Cause(ctx); err != nil && errors.As(cause, new(stall.Error)) {
		return result, cause
	}
	if report := m.findStall(); report != nil && cluster.CodeOf(err) == cluster.CodeNoQuorum {
		return result, report.Refuse(outcome)
	}
	return result, err
}

// FindStall returns nil unless changes have stopped. It implements rapibackend.StallFinder.
func (d *Daemon) FindStall() *stall.Report {
	if m := d.current(); m != nil {
		return m.findStall()
	}
	return nil
}
