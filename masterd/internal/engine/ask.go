package engine

import (
	"context"
	"errors"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// MaxParallelCalls is the number of nodes that are asked at the same time.
const MaxParallelCalls = 64

// FollowBackoff is the pace at which a node is asked whether it has followed a change.
var FollowBackoff = task.Backoff{First: 20 * time.Millisecond, Max: 500 * time.Millisecond}

// ErrOffline is the answer of a node that is not asked because it is offline.
var ErrOffline = errors.New("it is offline")

// Answer is the reply of one node, or why there is none.
type Answer[T any] struct {
	Node  *state.Node
	Reply T
	Err   error
}

// errSilent is the answer of a node that is not asked because it did not confirm the map.
var errSilent = errors.New("it does not answer")

// AskNodes asks the nodes in parallel, and returns an answer for each, sorted by name. It leaves
// out the call to a node that is offline, or did not answer when it got the map.
func AskNodes[T any](ctx context.Context, r *Run, limit time.Duration, ask func(context.Context, cluster.NodeID) (T, error)) []Answer[T] {
	ctx, cancel := slack.WithTimeout(ctx, limit)
	defer cancel()
	return task.Map(r.State().SortedNodes(), MaxParallelCalls, func(n *state.Node) Answer[T] {
		a := Answer[T]{Node: n}
		switch {
		case n.Flags.Offline:
			a.Err = ErrOffline
		case r.IsAway(n):
			a.Err = errSilent
		default:
			a.Reply, a.Err = ask(ctx, n.UUID)
		}
		return a
	})
}

// IsTransient reports whether the same order may succeed in a moment.
func IsTransient(err error) bool {
	return cluster.CodeOf(err) == cluster.CodeUnavailable || IsNotReady(err)
}

// IsNotReady reports whether a node answers, and may soon accept the order that it refused.
func IsNotReady(err error) bool {
	switch cluster.CodeOf(err) {
	case cluster.CodeBusy, cluster.CodeMapStale, cluster.CodeNoMap,
		cluster.CodeMapOlder: // it has a newer map than the order names; the master will have it in a moment
		return true
	case cluster.CodeNotMaster: // it was away during a change of master, and fetches the newest map by itself
		return isFromNode(err)
	}
	// The node has an older map than the order names, because it was restarted while the map was
	// delivered. The reconciler repeats that.
	return errors.As(err, new(*rpc.StampError))
}

// isFromNode reports whether the code of an error comes from a call to a node. rpc names the node in those.
func isFromNode(err error) bool {
	e, ok := errors.AsType[*cluster.Error](err)
	return ok && e.Node != ""
}

// AwaitChannel waits for a channel; its error is the reason why ctx ended first.
func AwaitChannel[T any](ctx context.Context, came <-chan T) error {
	select {
	case <-came:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Raft's voters follow the map in the background. A promotion waits for that up to RaftLimit, and a
// loss of role up to VotesLimit.
const (
	RaftLimit  = 10 * time.Second
	VotesLimit = 30 * time.Second
	votesPause = 5 * time.Millisecond
)

// AwaitRaft waits until wrong returns nil for the voters. After the limit it returns the error.
func (r *Run) AwaitRaft(ctx context.Context, limit time.Duration, wrong func(roles.View) error) error {
	end := time.Now().Add(limit)
	return task.Retry(ctx, task.Backoff{First: votesPause, Max: votesPause}, func() (bool, error) { // raft does not report when a configuration takes effect
		v := r.Master.Voting(ctx)
		err := errors.New("raft's configuration cannot be read")
		if slices.Contains(v.RaftVoters, v.Leader) {
			err = wrong(v)
		}
		if err == nil || time.Now().After(end) {
			return true, err
		}
		return false, nil
	})
}

// RetryWhile repeats a call while repeats accepts its error, and begins none after limit. It
// returns the last error, also if ctx ends.
func RetryWhile(ctx context.Context, limit, pause time.Duration, repeats func(error) bool, call func() error) (last error) {
	end := time.Now().Add(limit)
	_ = task.Retry(ctx, task.Backoff{First: pause, Max: pause}, func() (bool, error) { // the node's answer says more than the end of ctx
		last = call()
		return last == nil || !repeats(last) || !time.Now().Before(end), nil
	})
	return last
}
