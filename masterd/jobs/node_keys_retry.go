package jobs

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/engine"
	"rolekey/rpc"
)

// The code in node_keys*.go contains the master's side of creating, installing and destroying a master
// candidate's keys on a node.

// KeyNodes contains the calls to nodes that this package needs to manage a candidate's keys.
type KeyNodes interface {
	KeyProver
	KeyCreate(ctx context.Context, node cluster.NodeID, r rpc.KeyCreateRequest) (rpc.CandidateKeys, error)
}

// The first request to a node is retried every retryPause for up to retryLimit. A node that has just
// joined may not have received a beacon yet, and a busy machine may be slow to respond.
const (
	retryLimit = 4 * time.Second
	retryPause = 250 * time.Millisecond
)

// behindRetryInterval is the interval between retries of a call to a node that does not have the newest map
// yet.
const behindRetryInterval = 50 * time.Millisecond

// withRetry returns a Nodes whose KeyCreate retries failed calls for up to retryLimit. The given
// function decides which errors are retried.
func withRetry(nodes KeyNodes, repeats func(error) bool) KeyNodes { return retrying{nodes, repeats} }

type retrying struct {
	KeyNodes
	repeats func(error) bool
}

// KeyCreate asks a node to create its candidate keys, and retries for up to retryLimit while p.repeats
// returns true for the error.
func (p retrying) KeyCreate(ctx context.Context, id cluster.NodeID, req rpc.KeyCreateRequest) (keys rpc.CandidateKeys, err error) {
	end := time.Now().Add(retryLimit)
	err = task.Retry(ctx, task.Backoff{First: retryPause, Max: retryPause}, func() (bool, error) {
		keys, err = p.KeyNodes.KeyCreate(ctx, id, req)
		if err == nil || !p.repeats(err) || !time.Now().Before(end) {
			return true, err
		}
		return false, nil
	})
	return keys, err
}

// retryWhileBehind runs the given call to a node. It retries for up to retryLimit while the error
// indicates that the node is busy or lacks the newest map.
func retryWhileBehind(ctx context.Context, call func() error) error {
	isBehind := func(err error) bool { return engine.IsNotReady(err) || cluster.CodeOf(err) == cluster.CodeConflict }
	return engine.RetryWhile(ctx, retryLimit, behindRetryInterval, isBehind, call)
}
