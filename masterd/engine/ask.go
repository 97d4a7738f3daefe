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

// MaxParallelCalls is the maximum number of nodes that are queried concurrently.
const MaxParallelCalls = 64

// FollowBackoff sets the intervals at which a node is polled until it has applied a change.
var FollowBackoff = task.Backoff{First: 20 * time.Millisecond, Max: 500 * time.Millisecond}

// ErrOffline is the error that AskNodes reports for a node that it skips because the node is marked
// offline.
var ErrOffline = errors.New("it is offline")

// Answer holds either the reply of one node or the error that explains why there is no reply.
type Answer[T any] struct {
	Node  *state.Node
	Reply T
	Err   error
}

// errUnresponsive is the error that AskNodes reports for a node that did not respond when the job sent
// it the map. AskNodes does not call such a node.
var errUnresponsive = errors.New("it does not answer")

// AskNodes runs the given function for the cluster's nodes in parallel, with one timeout for all calls.
// It returns one Answer per node, sorted by name. A node is skipped if it is offline, or if it did not
// respond when the job sent it the map. The Answer of a skipped node holds an error.
func AskNodes[T any](ctx context.Context, r *Run, limit time.Duration, ask func(context.Context, cluster.NodeID) (T, error)) []Answer[T] {
	ctx, cancel := slack.WithTimeout(ctx, limit)
	defer cancel()

	return task.Map(r.State().SortedNodes(), MaxParallelCalls, func(n *state.Node) Answer[T] {
		a := Answer[T]{Node: n}
		switch {
		case n.Flags.Offline:
			a.Err = ErrOffline
		case r.IsAway(n):
			a.Err = errUnresponsive
		default:
			a.Reply, a.Err = ask(ctx, n.UUID)
		}
		return a
	})
}

// IsTransient reports whether a request that failed with err may succeed if it is retried shortly.
func IsTransient(err error) bool {
	return cluster.CodeOf(err) == cluster.CodeUnavailable || IsNotReady(err)
}

// IsNotReady reports whether err means that the node is reachable and refused the request, but may
// accept it soon.
func IsNotReady(err error) bool {
	switch cluster.CodeOf(err) {
	case cluster.CodeBusy, cluster.CodeMapStale, cluster.CodeNoMap,
		cluster.CodeMapOlder:
		// CodeMapOlder means that the node has a newer map than the request refers to. The master
		// will have that map in a moment.
		return true
	case cluster.CodeNotMaster:
		// A node returns this code if it missed a change of master. It fetches the newest map by
		// itself, so a retry may succeed.
		return isFromNode(err)
	}
	// A StampError means that the node's map is older than the request requires. This happens if the
	// node was restarted while the master was sending the map. The master sends the map again in the
	// background.
	return errors.As(err, new(*rpc.StampError))
}

// isFromNode reports whether the error code of err comes from a call to a node. Package rpc sets the
// Node field of such errors.
func isFromNode(err error) bool {
	e, ok := errors.AsType[*cluster.Error](err)
	return ok && e.Node != ""
}

// AwaitChannel waits until it can receive from the channel. If ctx is done first, it returns the cause
// of the cancellation.
func AwaitChannel[T any](ctx context.Context, came <-chan T) error {
	select {
	case <-came:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Raft's set of voters is updated in the background to match the map. A promotion waits up to RaftLimit
// for the update, and a job that revokes a role waits up to VotesLimit. votesPollInterval is the polling
// interval.
const (
	RaftLimit         = 10 * time.Second
	VotesLimit        = 30 * time.Second
	votesPollInterval = 5 * time.Millisecond
)

// AwaitRaft polls the current set of voters and passes it to the given check function, until that
// function returns nil. If the time limit expires first, AwaitRaft returns the last error.
func (r *Run) AwaitRaft(ctx context.Context, limit time.Duration, wrong func(roles.View) error) error {
	end := time.Now().Add(limit)
	// Poll, because raft sends no notification when a new configuration takes effect.
	return task.Retry(ctx, task.Backoff{First: votesPollInterval, Max: votesPollInterval}, func() (bool, error) {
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

// RetryWhile runs call(), and retries after an error if repeats(err) is true. The two durations are the
// total time allowed for retries and the delay between attempts. RetryWhile returns the error of the
// last attempt, even if ctx is canceled.
func RetryWhile(ctx context.Context, limit, pause time.Duration, repeats func(error) bool, call func() error) (last error) {
	end := time.Now().Add(limit)
	// Ignore the context error from Retry: the node's last error is more informative.
	_ = task.Retry(ctx, task.Backoff{First: pause, Max: pause}, func() (bool, error) {
		last = call()
		return last == nil || !repeats(last) || !time.Now().Before(end), nil
	})
	return last
}
