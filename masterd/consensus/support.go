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

// This file verifies that a leader was really elected, since raft believes every server that claims to
// lead. A leader's first message in a term reaches raft only if a majority of the voters supports that
// leader. The supporters are:
//
//   - the leader itself;
//   - this node, if it voted for the leader;
//   - each other voter that replies to a query that it follows, or has voted for, the leader.
//
// Usually the leader and this node already form a majority, or one query to each voter is enough. Later
// messages in the term need no queries.
//
// The leader could not prove its election with signed votes instead, because the signing keys can be
// replaced during a term.

// hasMajority reports whether a leader's supporters form a majority in at least one of the given groups
// of voters. The parameter by is the set of supporters.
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

// listVoterGroups returns up to two lists of voters: those in raft's newest configuration, and those in
// the signed map. The second list is needed because all voters may have been replaced while this node
// was down. The node then learns the new voters from the map, which the old voters have signed.
func (n *Node) listVoterGroups() (groups [][]raft.ServerID) {
	if voters := n.listVoters(); len(voters) > 0 {
		groups = append(groups, voters)
	}
	if ask := n.cfg.Hooks.Voters; ask != nil {
		groups = append(groups, ask())
	}
	return groups
}

// checkLeaderSupport returns an error if a message from o.Leader in o.Term must be refused because no
// majority of the voters supports that leader. It records a newly accepted leader in n.followed.
func (n *Node) checkLeaderSupport(ctx context.Context, o LeaderTerm) error {
	if o.Term < n.Term() || *n.followed.Load() == o {
		// Either the leader has already been accepted, or its term is outdated and raft will reply
		// with the current one.
		return nil
	}

	if n.readRules().Majority && (o.Term != n.Term() || n.Leader() != o.Leader) && o != n.savedLeader {
		if err := n.checkMajority(ctx, o); err != nil {
			return err
		}
	}

	n.followed.Store(&o)
	if *n.votes.last.Load() != o && o != n.savedLeader {
		n.storeLeader(o)
	}
	return nil
}

// checkMajority returns an error if no majority supports a leader.
func (n *Node) checkMajority(ctx context.Context, o LeaderTerm) error {
	groups := n.listVoterGroups()
	by := map[raft.ServerID]bool{o.Leader: true}
	by[n.cfg.ID] = *n.votes.last.Load() == o
	if !hasMajority(groups, by) && !n.askSupport(ctx, o, groups, by) {
		return cluster.Errorf(cluster.CodeConflict, "no majority of the voters says that it elected this leader in term %d", o.Term)
	}
	return nil
}

// keyFollowed is the stable store's key for the most recent leader that this node followed without
// having voted for it.
const keyFollowed = "Followed"

// storeLeader writes to disk which leader this node follows, so that this node accepts the same leader
// after a restart. Otherwise this node would need other voters to confirm the leader, and those voters
// may be down by then. This node would then refuse the leader, and the leader would lose its majority.
func (n *Node) storeLeader(o LeaderTerm) {
	text, err := json.Marshal(o)
	if err == nil {
		err = n.cfg.Stable.Set([]byte(keyFollowed), text)
	}
	if err != nil {
		n.cfg.Logger.Warn("raft: the leader that this node follows was not stored", "error", err)
	}
}

// loadLeader returns the leader that storeLeader saved before the last restart. It returns the zero
// value if none can be read; the node must then confirm its leader with the other voters.
func loadLeader(s raft.StableStore) (o LeaderTerm) {
	if text, err := s.Get([]byte(keyFollowed)); err == nil {
		_ = json.Unmarshal(text, &o)
	}
	return o
}

// askSupport queries the other voters, and reports whether a majority supports o.Leader in o.Term. The
// parameter by is the set of supporters that are already known. Concurrent calls for the same
// leader and term share one round of queries.
func (n *Node) askSupport(ctx context.Context, o LeaderTerm, groups [][]raft.ServerID, by map[raft.ServerID]bool) bool {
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

// findSupport asks the other voters, in parallel, whether they support o.Leader in o.Term. It returns
// true as soon as the supporters form a majority in one of the given groups of voters.
//
// The argument "by" is the set of known supporters, and findSupport adds to that set. Servers in the
// argument "without" are not asked.
func (n *Node) findSupport(ctx context.Context, o LeaderTerm, groups [][]raft.ServerID, by map[raft.ServerID]bool, without ...raft.ServerID) bool {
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
