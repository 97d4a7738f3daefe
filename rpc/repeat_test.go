package rpc

import (
	"context"
	"sync/atomic"
	"testing"

	"rolekey/cluster"
	"rolekey/pki"
)

// TestNewConnectionIsClosed: a node that learns of a change of master during the first call of a
// connection closes it. The client repeats the call, but only once.
func TestNewConnectionIsClosed(t *testing.T) {
	for closings, want := range map[int64]cluster.Code{1: "", 2: cluster.CodeUnavailable} {
		w := newWorld(t)
		var calls atomic.Int64
		srv := w.serve(4, map[string]Handler{"state": func(_ context.Context, q *Request) (any, error) {
			if calls.Add(1) <= closings {
				q.conn.abort()
			}
			return nil, nil
		}})
		wantCode(t, "call", call(t, w.client(pki.KindCandidate, 1, srv), MethodState), want)
		if calls.Load() != 2 {
			t.Errorf("after %d closed connections: %d calls, want 2", closings, calls.Load())
		}
	}
}
