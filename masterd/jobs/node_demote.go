package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// runDestroyStep runs after a demotion has been committed. It asks the node to destroy its candidate
// keys, and waits until raft stops counting the node's vote.
//
// The node may be down or hostile, and so may keep its keys. The job then reports the failure and
// continues, because the new map has already revoked the node's role.
func runDestroyStep(ctx context.Context, r *engine.Run, left *engine.Checkpoint) error {
	warning := destroyKeys(ctx, r, left)
	err := awaitVoteLoss(ctx, r, left.Node.Name)
	r.ReportError(ctx, "cleanup-failed", warning)
	return err
}

// runLeaveStep runs after the removal of a node has been committed. It starts the replacement of the
// gossip key, notifies the node of its removal, and waits until raft no longer counts its vote.
func runLeaveStep(ctx context.Context, r *engine.Run, left *engine.Checkpoint) error {
	warning := errors.Join(rotateGossip(ctx, r), dismissNode(ctx, r, &left.Node))
	err := awaitVoteLoss(ctx, r, left.Node.Name)
	r.ReportError(ctx, "cleanup-failed", warning)
	return err
}

// destroyKeys asks a demoted node to destroy its candidate keys. A non-nil error describes what may be
// left on the node.
func destroyKeys(ctx context.Context, r *engine.Run, left *engine.Checkpoint) error {
	n := r.State().Node(left.Node.UUID)
	isCandidateAgain := n != nil && n.Flags.MasterCandidate
	if isCandidateAgain {
		// A previous master has promoted the node again, so its keys are new and must be kept.
		return nil
	}
	reply, err := r.Master.KeyDestroy(ctx, left.Node.UUID)
	return KeyRemains(left.Node.Name, reply, err)
}

// dismissNode tells a node that it is removed. If the node does not answer, the error says when
// its certificates for services expire.
func dismissNode(ctx context.Context, r *engine.Run, gone *state.Node) error {
	err := r.Master.Dismiss(ctx, gone)
	until := findLastExpiry(gone, r.Now())
	if err != nil && until != nil {
		return cluster.Errorf(cluster.CodeOf(err),
			"%v; its certificates for services are revoked, and expire at %s", err, engine.FormatExpiry(until))
	}
	return err
}

// lossTries is how many times checkLoss polls the voters, and lossPause is the delay between attempts.
// A voter may need a moment to answer if it has just started or its machine is busy.
const (
	lossTries = 4
	lossPause = 400 * time.Millisecond
)

// checkLoss returns an error if the voters would have no working majority without node id. It also
// returns the snapshot of the voters on which the result is based.
func checkLoss(ctx context.Context, r *engine.Run, id cluster.NodeID) (v roles.View, err error) {
	tries := 0
	err = task.Retry(ctx, task.Backoff{First: lossPause, Max: lossPause}, func() (bool, error) {
		v = r.Master.Voting(ctx)
		tries++
		err := roles.CheckLoss(r.State(), v, id, r.NameNode)
		if err == nil || tries == lossTries {
			return true, err
		}
		return false, nil
	})
	return v, err
}

// awaitRaftRemoval waits until node id is no longer in raft's configuration, so that a former candidate
// can safely be promoted again. Its raft log was destroyed when it was demoted, and a voter without its
// log could vote twice in one term.
func awaitRaftRemoval(ctx context.Context, r *engine.Run, id cluster.NodeID) error {
	return r.AwaitRaft(ctx, engine.RaftLimit, func(v roles.View) error {
		if slices.Contains(v.RaftVoters, id) || slices.Contains(v.RaftNonvoters, id) {
			return fmt.Errorf(
				"raft has not yet removed node %s after its previous role; try again in a moment", r.NameNode(id))
		}
		return nil
	})
}

// awaitVotes waits until every raft voter is also a voter in the candidate map. While raft still counts
// the vote of a demoted node, losing one more voter may cost the majority, which only gnt-cluster
// recover could repair.
func awaitVotes(ctx context.Context, r *engine.Run) error {
	return r.AwaitRaft(ctx, engine.VotesLimit, func(v roles.View) error {
		for _, id := range v.RaftVoters {
			if !slices.Contains(v.MapVoters, id) {
				return fmt.Errorf(
					"raft still counts the vote of node %s, which the candidate map does not list as a voter: "+
						"until that has changed, stop no other voter; gnt-cluster verify tells", r.NameNode(id))
			}
		}
		return nil
	})
}

// awaitVoteLoss waits until raft no longer counts the vote of a demoted node. On a timeout, the job
// normally reports the problem and continues. A job that re-adds the node fails instead, because the
// machine's disk may be about to be wiped while raft still needs its vote.
func awaitVoteLoss(ctx context.Context, r *engine.Run, node cluster.Name) error {
	err := awaitVotes(ctx, r)
	switch {
	case err == nil || ctx.Err() != nil:
		return nil
	case r.Rejoining == "":
		r.ReportError(ctx, "voters-behind", err)
		return nil
	}
	p := ops.Prereq(roles.WrongState, "Node %s has lost its role, but cannot be added again yet: %v", node, err)
	p.Hint = "leave its machine as it is, and run the same command again"
	return p
}

// refillTimeout is how long a job waits for the candidates that it has promoted to become voters.
const refillTimeout = 5 * time.Second

// awaitThreeVoters waits until a cluster that has lost one of its three voters has three again,
// provided that it has enough candidates. It gives up after refillTimeout, or when a revocation job is
// waiting, and then warns that the master is the only voter.
func awaitThreeVoters(ctx context.Context, r *engine.Run) {
	isSingle := func() bool { return len(r.State().Voters()) == 1 && len(r.State().Candidates()) >= 3 }
	limited, cancel := slack.WithTimeout(ctx, refillTimeout)
	defer cancel()

	changed := r.Master.Watch()
	if !isSingle() || r.Master.Voting(ctx).CaughtUp == nil {
		// There is nothing to wait for. If CaughtUp is nil, the master cannot tell which nodes have
		// replicated the log, so it adds no voters.
		return
	}

	for isSingle() && !r.IsRevocationWaiting() && engine.AwaitChannel(limited, changed) == nil {
		changed = r.Master.Watch()
	}
	if !isSingle() {
		// Wait until the map that lists the new voters has been published.
		_, _ = r.Master.Republish(limited)
		return
	}

	r.ReportWarning("single-voter", nil, "only the master votes until the other candidates have got their votes; stop no candidate before that",
		finding.RunInCluster("gnt-node list").WithCondition("to see the voters"))
}
