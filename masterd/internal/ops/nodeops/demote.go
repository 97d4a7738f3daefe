package nodeops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/ops/grantops"
	"rolekey/masterd/internal/ops/nodekeys"
	"rolekey/masterd/internal/ops/rotateops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// runDestroyStep follows the commit of a demotion. It asks the node to destroy its candidate keys, and
// waits until raft no longer counts its vote. If the keys remain, the job reports that and goes on:
// the node may be down or hostile, and the map has already taken its role.
func runDestroyStep(ctx context.Context, r *engine.Run, left *engine.Checkpoint) error {
	warning := destroyKeys(ctx, r, left)
	err := awaitVoteLoss(ctx, r, left.Node.Name)
	r.ReportError(ctx, "cleanup-failed", warning)
	return err
}

// runLeaveStep follows the commit of a removal. It replaces the gossip key, tells the node that it is
// removed, and waits until raft no longer counts its vote.
func runLeaveStep(ctx context.Context, r *engine.Run, left *engine.Checkpoint) error {
	warning := errors.Join(rotateops.RotateGossip(ctx, r), dismissNode(ctx, r, &left.Node))
	err := awaitVoteLoss(ctx, r, left.Node.Name)
	r.ReportError(ctx, "cleanup-failed", warning)
	return err
}

// destroyKeys asks a former candidate to destroy its keys. The error says what may remain.
func destroyKeys(ctx context.Context, r *engine.Run, left *engine.Checkpoint) error {
	n := r.State().Node(left.Node.UUID)
	isCandidateAgain := n != nil && n.Flags.MasterCandidate
	if isCandidateAgain {
		return nil // an earlier master has given it new keys
	}
	reply, err := r.Master.KeyDestroy(ctx, left.Node.UUID)
	return nodekeys.Remains(left.Node.Name, reply, err)
}

// dismissNode tells a node that it is removed. If the node does not answer, the error says when
// its certificates for services expire.
func dismissNode(ctx context.Context, r *engine.Run, gone *state.Node) error {
	err := r.Master.Dismiss(ctx, gone)
	until := grantops.FindLastExpiry(gone, r.Now())
	if err != nil && until != nil {
		return cluster.Errorf(cluster.CodeOf(err),
			"%v; its certificates for services are revoked, and expire at %s", err, engine.FormatExpiry(until))
	}
	return err
}

// How often checkLoss asks the voters, and the pause in between. A voter may need a moment to answer
// if it has just started or its machine is busy.
const (
	lossTries = 4
	lossPause = 400 * time.Millisecond
)

// checkLoss returns an error if the voters would have no working majority without a node. It also
// returns the view of the voters that it has judged.
func checkLoss(ctx context.Context, r *engine.Run, id cluster.NodeID) (v roles.View, err error) {
	tries := 0
	err = task.Retry(ctx, task.Backoff{First: lossPause, Max: lossPause}, func() (bool, error) {
		v = r.Master.Voting(ctx)
		tries++
		err := roles.CheckLoss(v, id, r.NameNode)
		if err == nil || tries == lossTries {
			return true, err
		}
		return false, nil
	})
	return v, err
}

// awaitRaftRemoval waits until raft has removed a node that was a candidate before. The node's
// log was destroyed with that role, and a voter without its log could vote twice in a
// term.
func awaitRaftRemoval(ctx context.Context, r *engine.Run, id cluster.NodeID) error {
	return r.AwaitRaft(ctx, engine.RaftLimit, func(v roles.View) error {
		if slices.Contains(v.RaftVoters, id) || slices.Contains(v.RaftNonvoters, id) {
			return fmt.Errorf(
				"raft has not yet removed node %s after its previous role; try again in a moment", r.NameNode(id))
		}
		return nil
	})
}

// awaitVotes waits until raft counts only the votes of the map's voters. While it counts the vote
// of a node that has lost its role, the loss of one more voter may cost the majority, and only
// gnt-cluster recover would help.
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

// awaitVoteLoss waits until raft no longer counts the vote of a node that has lost its role. If that
// takes too long, the job reports it and goes on. Only a job that adds the node again fails, because
// the machine may be about to lose its disk while raft still needs its vote.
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

// refillLimit is how long a job waits for the votes of the candidates that it has promoted.
const refillLimit = 5 * time.Second

// awaitThreeVoters waits until a cluster that has lost one of three voters has three again, if it has
// enough candidates. If that takes too long, or a revocation waits, the job says that it has not.
func awaitThreeVoters(ctx context.Context, r *engine.Run) {
	isSingle := func() bool { return len(r.State().Voters()) == 1 && len(r.State().Candidates()) >= 3 }
	limited, cancel := slack.WithTimeout(ctx, refillLimit)
	defer cancel()
	changed := r.Master.Watch()
	if !isSingle() || r.Master.Voting(ctx).CaughtUp == nil { // a master that cannot tell who has the log gives no votes
		return
	}
	for isSingle() && !r.IsRevocationWaiting() && engine.AwaitChannel(limited, changed) == nil {
		changed = r.Master.Watch()
	}
	if !isSingle() {
		_, _ = r.Master.Republish(limited) // only to wait for the map that lists them
		return
	}
	r.ReportWarning("single-voter", nil, "only the master votes until the other candidates have got their votes; stop no candidate before that",
		finding.RunInCluster("gnt-node list").WithCondition("to see the voters"))
}
