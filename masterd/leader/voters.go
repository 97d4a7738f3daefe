package leader

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/consensus"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// viewVoters returns the voters in the map and in raft, with their last known reachability. It does not
// contact them. If raft's configuration cannot be read, the view has no raft voters, and package roles
// then plans no change of the voters.
func (l *Leader) viewVoters() roles.View {
	st := l.cfg.Raft.State()
	v := roles.View{
		Leader:    l.cfg.Self,
		MapVoters: st.Voters(),
		CaughtUp:  func(id cluster.NodeID) bool { return l.cfg.Raft.CaughtUp(l.findServerID(id)) },
		Reachable: func(id cluster.NodeID) bool {
			c := l.push.contacts.getContact(id)
			return !l.isEvicted(id) && c.Failures < givenUpAfter && !c.Ack.MasterdLocked && !l.cfg.Raft.Stuck(l.findServerID(id))
		},
	}
	for _, n := range st.Candidates() {
		v.Candidates = append(v.Candidates, n.UUID)
	}

	servers, err := l.cfg.Raft.Servers()
	if err != nil {
		l.cfg.Log.Warn("raft configuration cannot be read", zap.Error(err))
	}

	for _, s := range servers {
		id, life, err := consensus.ParseServerID(s.ID)
		if n := st.Node(id); n != nil && n.Incarnation != life {
			// This raft server belongs to the node's previous installation, whose log is gone. Treat
			// the node as a non-candidate, so that the old server is removed from raft before the node
			// joins again.
			v.Candidates = slices.DeleteFunc(v.Candidates, func(c cluster.NodeID) bool { return c == id })
		}

		switch {
		case err != nil:
			l.cfg.Log.Error("raft has a server that is no node", zap.String("server", string(s.ID)))
		case s.Suffrage == raft.Voter:
			v.RaftVoters = append(v.RaftVoters, id)
		default:
			v.RaftNonvoters = append(v.RaftNonvoters, id)
		}
	}

	return v
}

// findServerID returns the ID that a node has in raft's configuration, or else the ID that it will get
// when it joins. The configuration is checked first, because it may still contain the old server of a
// node that was removed or added again.
func (l *Leader) findServerID(id cluster.NodeID) raft.ServerID {
	if servers, err := l.cfg.Raft.Servers(); err == nil {
		for _, s := range servers {
			if node, _, err := consensus.ParseServerID(s.ID); err == nil && node == id {
				return s.ID
			}
		}
	}
	if n := l.cfg.Raft.State().Node(id); n != nil {
		return consensus.ServerID(id, n.Incarnation)
	}
	return consensus.ServerID(id, 0)
}

// probeVoters is like viewVoters, but contacts the voters and any additional given nodes to see whether
// they work. A node that was reachable at the last beacon may have died since, or its disk may be full.
// The nodes are contacted lazily, at the first call of the view's Reachable or Trouble.
func (l *Leader) probeVoters(ctx context.Context, also ...cluster.NodeID) roles.View {
	v := l.viewVoters()
	answers := sync.OnceValue(func() map[cluster.NodeID]error {
		// Test only current candidates for whether they can store a log entry. A former candidate
		// receives no more entries, and no plan relies on its vote.
		storing := slices.DeleteFunc(slices.Concat(v.RaftVoters, v.RaftNonvoters), func(id cluster.NodeID) bool { return !slices.Contains(v.Candidates, id) })
		return l.checkVoters(ctx, slices.Concat(v.RaftVoters, v.MapVoters, also), storing)
	})

	before := v.Reachable
	v.Reachable = func(id cluster.NodeID) bool {
		if err, asked := answers()[id]; asked {
			return err == nil
		}
		return before(id)
	}

	v.Trouble = func(id cluster.NodeID) string {
		if err := answers()[id]; errors.Is(err, consensus.ErrNotStored) {
			return err.Error()
		}
		return ""
	}
	return v
}

// answerTimeout is the timeout for a quick query to a node, such as whether its masterd is alive.
const answerTimeout = time.Second

// checkVoters checks in parallel whether masterd works on the nodes ids, and returns nil or an error
// for each. Those that are also in inRaft must store a new log entry as well, because a voter whose
// disk fails cannot vote. The raft layer itself watches the leader's disk.
func (l *Leader) checkVoters(ctx context.Context, ids, inRaft []cluster.NodeID) map[cluster.NodeID]error {
	answers := l.pingCandidates(ctx, ids)

	var up []raft.ServerID
	for id, err := range answers {
		if err == nil && slices.Contains(inRaft, id) {
			up = append(up, l.findServerID(id))
		}
	}

	stored := l.cfg.Raft.Storing(ctx, up)
	for id, err := range answers {
		if server := l.findServerID(id); err == nil && slices.Contains(up, server) && !stored[server] {
			answers[id] = fmt.Errorf("%w: its disk has not taken a new entry in time", consensus.ErrNotStored)
		}
		if errors.Is(answers[id], consensus.ErrNotStored) {
			l.cfg.Log.Warn("a voter is not counted on", zap.String("node", string(l.cfg.Raft.State().NameOf(id))), zap.Error(answers[id]))
		}
	}
	return answers
}

func (l *Leader) pingCandidates(ctx context.Context, ids []cluster.NodeID) map[cluster.NodeID]error {
	ctx, cancel := slack.WithTimeout(ctx, answerTimeout)
	defer cancel()
	others := slices.Compact(slices.SortedFunc(slices.Values(ids), state.CompareID))
	others = slices.DeleteFunc(others, func(id cluster.NodeID) bool { return id == l.cfg.Self })
	answers := map[cluster.NodeID]error{l.cfg.Self: nil}
	for i, err := range task.Map(others, task.Unlimited, func(id cluster.NodeID) error { return l.cfg.Nodes.Alive(ctx, id) }) {
		answers[others[i]] = err
	}
	return answers
}

// hasUnpublished reports whether a committed map is not signed yet. Raft's voters should not be changed
// in that case. A map that removes voters needs their signatures too, and a voter can sign only while
// it receives the raft log.
func (l *Leader) hasUnpublished() bool {
	return l.cfg.Raft.State().Head().Version.Newer(l.getPublishedMap().At())
}

// moveVoters keeps raft's voters in line with the voters in the map, until ctx is done. As long as a
// removed voter still has its vote in raft, the failure of one other machine may cost the majority. So
// moveVoters acts as soon as a map is signed, without waiting for slow nodes to acknowledge it.
func (l *Leader) moveVoters(ctx context.Context) error {
	for {
		moved, err := l.stepVoters(ctx)
		if err != nil && ctx.Err() == nil {
			l.cfg.Log.Warn("raft membership does not follow the map yet", zap.Error(err))
		}
		if moved && err == nil {
			continue
		}
		if err := task.Pause(ctx, task.Align(reconcilePause), l.signed); err != nil {
			return err
		}
	}
}

// stepVoters makes one change toward the desired set of voters, and reports whether it attempted one.
// If a change seems necessary, it first checks which voters work, and plans the change again with these
// results.
func (l *Leader) stepVoters(ctx context.Context) (bool, error) {
	select {
	case l.moving <- struct{}{}:
		defer func() { <-l.moving }()
	default:
		// Try again later: a leadership transfer or the revocation of a role is changing the voters.
		return false, nil
	}

	v := l.viewVoters()
	if !l.mayTakeStep(ctx, roles.NextVoters(v)) {
		return false, nil
	}

	// Probe the non-voters too. If a dead node became a voter, the live voters might not form a
	// majority, and the change could not be undone.
	step := roles.NextVoters(l.probeVoters(ctx, v.RaftNonvoters...))
	if !l.mayTakeStep(ctx, step) || l.hasUnpublished() {
		return false, nil
	}
	return true, l.takeStep(ctx, step)
}

// mayTakeStep reports whether step is a change that can be made now. A step that requires a map with
// different voters cannot be made while the local noded would refuse that map.
func (l *Leader) mayTakeStep(ctx context.Context, step roles.VoterStep) bool {
	needsMap := step.Kind == roles.AddVoter || step.Kind == roles.SetMapVoters
	return step.Kind != roles.VoterNone && (!needsMap || l.checkOwnNoded(ctx) == nil)
}

// takeStep carries out one change of raft's membership or of the voters in the map. The caller must
// hold l.moving.
func (l *Leader) takeStep(ctx context.Context, step roles.VoterStep) error {
	l.cfg.Log.Info("changing voters", zap.String("step", string(step.Kind)), zap.Stringer("node", step.Node))

	switch id := l.findServerID(step.Node); step.Kind {
	case roles.AddNonvoter:
		return l.cfg.Raft.AddNonvoter(ctx, id)
	case roles.AddVoter:
		return l.cfg.Raft.AddVoter(ctx, id)
	case roles.DemoteRaft:
		return l.cfg.Raft.DemoteVoter(ctx, id)
	case roles.RemoveRaft:
		return l.cfg.Raft.RemoveServer(ctx, id)
	default:
		return l.setVoters(ctx, step.Voters)
	}
}

// setVoters checks that the current and the new voters agree with this master's clock, and then commits
// and publishes a map with the new voters. It waits at most briefPublishTimeout for the nodes to
// acknowledge the map.
func (l *Leader) setVoters(ctx context.Context, voters []cluster.NodeID) error {
	if err := l.checkClock(ctx); err != nil {
		return err
	}
	if err := l.agreeOnTime(ctx, voters); err != nil {
		return err
	}
	return l.publishVoters(ctx, voters, briefPublishTimeout)
}

// publishVoters commits and publishes a map with the given voters. Unlike setVoters, it does not check
// the clocks. It waits at most limit for the nodes to acknowledge the map.
func (l *Leader) publishVoters(ctx context.Context, voters []cluster.NodeID, limit time.Duration) error {
	result, err := l.commitCommand(ctx, state.KindSetVoters, state.SetVoters{Voters: voters}, state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	if err != nil {
		return err
	}
	l.push.startBackground(func() { l.cfg.Raft.AnnounceCommit(l.term) })
	return l.publishWithin(ctx, result.Version, limit)
}
