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
	"rolekey/internal/wake"
	"rolekey/masterd/consensus"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// viewVoters returns what the leader knows about the voters, without asking them. If raft's
// configuration cannot be read, the view has no raft voters, and the planner permits no step.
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
			// The node was added again, and this server's log is gone. So it must leave raft
			// before the node may take part.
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

// findServerID returns the name that a node's raft server has, or will have. Raft may still have the
// server of a node that was removed or added again.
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

// probeVoters is viewVoters with fresh answers of the voters, and of the nodes in also. A node that
// was reachable at the last beacon may have died since, or its disk may be full. They are asked
// at the first call of Reachable or Trouble.
func (l *Leader) probeVoters(ctx context.Context, also ...cluster.NodeID) roles.View {
	v := l.viewVoters()
	answers := sync.OnceValue(func() map[cluster.NodeID]error {
		// A former candidate gets no more entries, and the planner does not count on its vote.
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

// answerLimit is how long a voter may take to say that it is there.
const answerLimit = time.Second

// checkVoters asks the masterds of nodes at once whether they work. Those in raft among
// them must also store an entry, because a voter whose disk fails cannot vote. Raft itself
// watches the leader's disk.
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
	ctx, cancel := slack.WithTimeout(ctx, answerLimit)
	defer cancel()
	others := slices.Compact(slices.SortedFunc(slices.Values(ids), state.CompareID))
	others = slices.DeleteFunc(others, func(id cluster.NodeID) bool { return id == l.cfg.Self })
	answers := map[cluster.NodeID]error{l.cfg.Self: nil}
	for i, err := range task.Map(others, task.Unlimited, func(id cluster.NodeID) error { return l.cfg.Nodes.Alive(ctx, id) }) {
		answers[others[i]] = err
	}
	return answers
}

// hasUnpublished reports whether a committed map is not signed yet. Voters that the map removes
// must sign it, too, and they can do so only while they follow raft's log.
func (l *Leader) hasUnpublished() bool {
	return l.cfg.Raft.State().Head().Version.Newer(l.getPublishedMap().At())
}

// moveVoters makes raft's voters follow the map. While a former voter still has its vote in raft,
// the loss of one other machine may cost the majority. So this begins as soon as a map is signed,
// and waits for no node that is slow to take it.
func (l *Leader) moveVoters(ctx context.Context) error {
	for {
		moved, err := l.stepVoters(ctx)
		if err != nil && ctx.Err() == nil {
			l.cfg.Log.Warn("raft membership does not follow the map yet", zap.Error(err))
		}
		if moved && err == nil {
			continue
		}
		if err := wake.Pause(ctx, wake.Align(reconcilePause), l.signed); err != nil {
			return err
		}
	}
}

// stepVoters makes one step towards the voters that there should be, and reports whether it
// did. Before the step, it asks the voters and lets the planner decide again.
func (l *Leader) stepVoters(ctx context.Context) (bool, error) {
	select {
	case l.moving <- struct{}{}:
		defer func() { <-l.moving }()
	default: // a handover is changing the voters, or a node is losing its role
		return false, nil
	}
	v := l.viewVoters()
	if !l.mayTakeStep(ctx, roles.NextVoters(v)) {
		return false, nil
	}
	// Non-voters are asked, too. If one of them became a voter and were dead, the voters
	// that are left might be no majority, and nothing could undo that.
	step := roles.NextVoters(l.probeVoters(ctx, v.RaftNonvoters...))
	if !l.mayTakeStep(ctx, step) || l.hasUnpublished() {
		return false, nil
	}
	return true, l.takeStep(ctx, step)
}

// mayTakeStep reports whether there is a step, and the map could follow it.
func (l *Leader) mayTakeStep(ctx context.Context, step roles.VoterStep) bool {
	needsMap := step.Kind == roles.AddVoter || step.Kind == roles.SetMapVoters
	return step.Kind != roles.VoterNone && (!needsMap || l.checkOwnNoded(ctx) == nil)
}

// takeStep makes one step. The caller must hold moving.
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

// setVoters publishes a map with other voters. It does not wait long for the nodes.
func (l *Leader) setVoters(ctx context.Context, voters []cluster.NodeID) error {
	if err := l.checkClock(ctx); err != nil {
		return err
	}
	if err := l.agreeOnTime(ctx, voters); err != nil {
		return err
	}
	return l.publishVoters(ctx, voters, briefPublishTimeout)
}

// publishVoters is setVoters without the checks of the clocks. It waits at most limit for the nodes.
func (l *Leader) publishVoters(ctx context.Context, voters []cluster.NodeID, limit time.Duration) error {
	result, err := l.commitCommand(ctx, state.KindSetVoters, state.SetVoters{Voters: voters}, state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	if err != nil {
		return err
	}
	l.push.startBackground(func() { l.cfg.Raft.AnnounceCommit(l.term) })
	return l.publishWithin(ctx, result.Version, limit)
}
