package leader

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// After a recovery, only an administrator promotes a former candidate, unless the cluster follows
// Ganeti's roles (state.State.FollowsGanetiAfterRecovery). The master then promotes the former candidates
// that "rolekey ganeti sync" has confirmed since the recovery. Ganeti's master cannot wait for that: the
// sync runs on it and needs its SSH key, which it lost together with its role.

const (
	promotionPause = time.Minute     // minimum interval between two attempts to promote the same node
	pollPause      = 5 * time.Second // minimum interval between two polls for Ganeti's master
	pollTimeout    = 5 * time.Second // how long a poll waits for the nodes' answers
)

// promoter promotes the former candidates that Ganeti confirms after a recovery.
type promoter struct {
	*Leader
	queued map[cluster.NodeID]time.Time // when the promotion of each node was last tried
	polled time.Time                    // when the nodes were last asked who Ganeti's master is
}

// promoteFormerCandidates runs a promoter as long as a node awaits its promotion. It runs separately from
// the reconciler, so that a slow node cannot delay the reconciler.
func (l *Leader) promoteFormerCandidates(ctx context.Context) error {
	p := &promoter{Leader: l, queued: map[cluster.NodeID]time.Time{}}
	for len(l.cfg.Raft.State().Again()) > 0 {
		l.runEach(ctx, p.promoteNext)
		if err := task.Pause(ctx, reconcilePause, nil); err != nil {
			return err
		}
	}

	// Nothing more can come up in this term, because another recovery would end the term.
	<-ctx.Done()
	return context.Cause(ctx)
}

// promoteNext queues a job that promotes one former candidate, unless another job is active.
func (p *promoter) promoteNext(ctx context.Context) {
	st := p.cfg.Raft.State()
	for range st.ActiveJobs() {
		return
	}

	nodes := slices.DeleteFunc(p.listPromotable(st), func(n *state.Node) bool {
		return p.now().Sub(p.queued[n.UUID]).Abs() < promotionPause
	})
	if len(nodes) > 0 && st.Ganeti.Recovered {
		master := p.findGanetiMaster(ctx, st)
		nodes = slices.DeleteFunc(nodes, func(n *state.Node) bool { return n.Name != master })
	}

	for _, n := range nodes {
		p.queued[n.UUID] = p.now()
		if p.hasScopedAccess(st, n) {
			// An administrator who is limited to selected nodes may still be root on this node, so the
			// promotion would be refused.
			continue
		}

		name := string(n.Name)
		promotion := ops.NodeModifyRequest{NodeRequest: ops.NodeRequest{Node: name}, NodeModify: wire.NodeModify{MasterCandidate: new(true)}}
		err := queueJob(ctx, p.Leader, "recovery", ops.NodeSetParams, promotion)
		if err != nil && ctx.Err() == nil {
			p.cfg.Log.Info("a candidate of before the recovery is not promoted yet", zap.String("node", name), zap.Error(err))
		}
		return
	}
}

// listPromotable returns the former candidates that the master may promote on Ganeti's word. Until a
// sync has stored Ganeti's roles again, the caller must also check that the node is Ganeti's master.
//
// A node must enforce the newest map. By then it has destroyed its old keys, so it gets new ones. It is
// left to an administrator if a map that was unknown to the recovery speaks against it.
func (l *Leader) listPromotable(st *state.State) []*state.Node {
	if !st.FollowsGanetiAfterRecovery() || st.Ganeti.Older {
		return nil
	}

	knew := l.recallOverruled(st)
	return slices.DeleteFunc(st.Again(), func(n *state.Node) bool {
		contact := l.push.contacts.getContact(n.UUID)
		isWanted := !n.Ganeti.Held && (st.Ganeti.Recovered || n.Ganeti.Role == cluster.GanetiCandidate)
		return !isWanted || knew.blocksPromotion(n.UUID) || !l.isUpToDate(n.UUID) || !contact.enforcesMap()
	})
}

// findGanetiMaster asks the online nodes who Ganeti's master is, and returns the result of
// electGanetiMaster. It returns "" without asking if the last poll was less than pollPause ago.
func (p *promoter) findGanetiMaster(ctx context.Context, st *state.State) cluster.Name {
	if p.now().Sub(p.polled).Abs() < pollPause {
		return ""
	}
	defer func() { p.polled = p.now() }()

	ctx, cancel := slack.WithTimeout(ctx, pollTimeout)
	defer cancel()

	nodes := slices.DeleteFunc(st.SortedNodes(), func(n *state.Node) bool { return n.Flags.Offline })
	names := task.Map(nodes, task.Unlimited, func(n *state.Node) cluster.Name {
		if p.push.contacts.getContact(n.UUID).Failures > 0 {
			return ""
		}
		answer, _ := p.cfg.Nodes.State(ctx, n.UUID) // a node that does not answer names nobody
		return answer.GanetiMaster
	})

	answers := map[cluster.Name]cluster.Name{}
	for i, n := range nodes {
		if n.IsInGanetiCluster() || (n.UUID == st.Master && names[i] != "") {
			answers[n.Name] = names[i]
		}
	}
	return electGanetiMaster(answers, st.NameOf(st.Master))
}

// electGanetiMaster returns the node that more than half of Ganeti's nodes take for their master, or ""
// if there is none. answers maps each of these nodes to the master that it names, or to "". A deposed
// master of Ganeti still names itself, so the word of one node is not enough. The node self, on which the
// administrator has recovered the cluster, must not name another master.
func electGanetiMaster(answers map[cluster.Name]cluster.Name, self cluster.Name) cluster.Name {
	votes := map[cluster.Name]int{}
	for _, name := range answers {
		votes[name]++
	}

	for name, count := range votes {
		hasMajority := 2*count > len(answers) && count > 1
		isDisputed := answers[self] != "" && answers[self] != name
		if hasMajority && !isDisputed {
			return name
		}
	}
	return ""
}
