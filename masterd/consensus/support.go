package consensus

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/internal/task"
)

// Raft believes every server that claims to lead. So before the first message of a leader in
// a term reaches raft, this node wants a majority of the voters that supports this leader: the
// leader itself, this node if it voted for it, and other voters that say that they voted for
// it or follow it. Usually the first two are a majority, or one question to each voter is
// enough. Later messages cost nothing.
//
// Signed votes would not do: a term can last longer than the keys that signed its votes.

// hasMajority reports whether a majority of one of the groups of voters is among the
// supporters.
func hasMajority(groups [][]raft.ServerID, by map[raft.ServerID]bool) bool {
	return slices.ContainsFunc(groups, func(voters []raft.ServerID) bool {
		yes := 0
		for _, id := range voters {
			if by[id] {
				yes++
			}
		}
		return yes > len(voters)/2
	})
}

// listVoterGroups returns the voters by raft's newest configuration, and by the map. The voters
// of a node that was away may all have been replaced. Then it gets to know the new ones by the
// map, which the old ones have signed.
func (n *Node) listVoterGroups() (groups [][]raft.ServerID) {
	if voters := n.listVoters(); len(voters) > 0 {
		groups = append(groups, voters)
	}
	if ask := n.cfg.Hooks.Voters; ask != nil {
		groups = append(groups, ask())
	}
	return groups
}

// checkLeaderSupport refuses a message of a leader that no majority supports.
func (n *Node) checkLeaderSupport(ctx context.Context, o Office) error {
	if o.Term < n.Term() || *n.followed.Load() == o {
		return nil // raft answers to an old term with its own
	}
	if n.readRules().Majority && (o.Term != n.Term() || n.Leader() != o.Leader) && o != n.before {
		if err := n.checkMajority(ctx, o); err != nil {
			return err
		}
	}
	n.followed.Store(&o)
	if *n.votes.last.Load() != o && o != n.before {
		n.storeLeader(o)
	}
	return nil
}

// checkMajority returns an error if no majority supports a leader.
func (n *Node) checkMajority(ctx context.Context, o Office) error {
	groups := n.listVoterGroups()
	by := map[raft.ServerID]bool{o.Leader: true}
	by[n.cfg.ID] = *n.votes.last.Load() == o
	if !hasMajority(groups, by) && !n.askSupport(ctx, o, groups, by) {
		return cluster.Errorf(cluster.CodeConflict, "no majority of the voters says that it elected this leader in term %d", o.Term)
	}
	return nil
}

// keyFollowed is the key of the newest leader that this node followed without having voted for it.
const keyFollowed = "Followed"

// storeLeader stores which leader this node follows. After a restart, the voters that could confirm
// that leader may be down. This node would then refuse it, and it would lose its majority.
func (n *Node) storeLeader(o Office) {
	text, err := json.Marshal(o)
	if err == nil {
		err = n.cfg.Stable.Set([]byte(keyFollowed), text)
	}
	if err != nil {
		n.cfg.Logger.Warn("raft: the leader that this node follows was not stored", "error", err)
	}
}

// loadLeader returns whom this node followed before it started. Without it, this node asks others.
func loadLeader(s raft.StableStore) (o Office) {
	if text, err := s.Get([]byte(keyFollowed)); err == nil {
		_ = json.Unmarshal(text, &o)
	}
	return o
}

// askSupport asks the other voters whether they support a leader. All messages of this leader
// wait for the same answers.
func (n *Node) askSupport(ctx context.Context, o Office, groups [][]raft.ServerID, by map[raft.ServerID]bool) bool {
	if n.cfg.Hooks.Ask == nil || n.unsupported.isPaused(o.Leader, time.Now()) {
		return false
	}
	answer := n.asking.DoChan(fmt.Sprint(o), func() (any, error) {
		ctx, cancel := context.WithTimeout(n.transport.ctx, messageTimeout)
		defer cancel()
		found := n.findSupport(ctx, o, groups, by)
		if !found {
			n.unsupported.beginPause(o.Leader, time.Now())
			n.cfg.Logger.Warn("raft: a server that no majority supports is not followed", "server", o.Leader, "term", o.Term)
		}
		return found, nil
	})
	select {
	case a := <-answer:
		return a.Val == true
	case <-ctx.Done():
		return false
	}
}

// findSupport asks the other voters at once, and returns true as soon as there is a majority.
func (n *Node) findSupport(ctx context.Context, o Office, groups [][]raft.ServerID, by map[raft.ServerID]bool, without ...raft.ServerID) bool {
	others := map[raft.ServerID]bool{}
	for _, id := range slices.Concat(groups...) {
		others[id] = true
	}
	for _, id := range append(without, o.Leader, n.cfg.ID) {
		delete(others, id)
	}
	for r := range task.Stream(ctx, slices.Collect(maps.Keys(others)), n.askStance) {
		if s := r.Value; r.Err == nil && s.Term == o.Term && (s.Voted == o || s.Follows == o) {
			by[r.Item] = true
		}
		if hasMajority(groups, by) {
			return true
		}
	}
	return false
}
