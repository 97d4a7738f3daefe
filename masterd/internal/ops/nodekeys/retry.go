// Package nodekeys has nodes make, install and destroy the keys of a master candidate.
package nodekeys

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/internal/engine"
	"rolekey/rpc"
)

// Nodes makes the calls that concern the keys of a candidate.
type Nodes interface {
	Prover
	KeyCreate(ctx context.Context, node cluster.NodeID, r rpc.KeyCreateRequest) (rpc.CandidateKeys, error)
}

// The first order to a node is repeated every RetryPause, for RetryLimit: a node that has
// just joined may have heard no beacon yet, and a busy machine may be slow to answer.
const (
	RetryLimit = 4 * time.Second
	RetryPause = 250 * time.Millisecond
)

// behindPause is how often a node is asked that does not have the newest map.
const behindPause = 50 * time.Millisecond

// WithRetry returns Nodes that repeat an order for keys while repeats accepts its error.
func WithRetry(nodes Nodes, repeats func(error) bool) Nodes { return retrying{nodes, repeats} }

type retrying struct {
	Nodes
	repeats func(error) bool
}

// KeyCreate has a node make candidate keys.
func (p retrying) KeyCreate(ctx context.Context, id cluster.NodeID, req rpc.KeyCreateRequest) (keys rpc.CandidateKeys, err error) {
	end := time.Now().Add(RetryLimit)
	err = task.Retry(ctx, task.Backoff{First: RetryPause, Max: RetryPause}, func() (bool, error) {
		keys, err = p.Nodes.KeyCreate(ctx, id, req)
		if err == nil || !p.repeats(err) || !time.Now().Before(end) {
			return true, err
		}
		return false, nil
	})
	return keys, err
}

// RetryWhileBehind repeats a call while the node does not have the newest map.
func RetryWhileBehind(ctx context.Context, call func() error) error {
	isBehind := func(err error) bool { return engine.IsNotReady(err) || cluster.CodeOf(err) == cluster.CodeConflict }
	return engine.RetryWhile(ctx, RetryLimit, behindPause, isBehind, call)
}
