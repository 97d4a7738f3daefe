package masterd

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// A candidate at rest handles only raft's messages and periodic checks. Each of them passes through
// several goroutines, and with more than one processor, Go wakes a further thread at each step. So a
// candidate at rest uses one processor, and gets the others back with its next piece of work.

const (
	// restDelay is how long a candidate must have had no request and no change of state to be at rest.
	restDelay = 5 * time.Second

	// maxRestingNodes is the size of the largest cluster whose candidates use one processor at rest. In a
	// larger cluster, beacons and polls are enough work to compete with raft's messages.
	maxRestingNodes = 32
)

// stateSource is the part of consensus.Node that activity needs.
type stateSource interface {
	State() *state.State
	Watch() <-chan struct{}
}

// activity tracks the requests that may need several processors.
type activity struct {
	running atomic.Int32 // number of requests in progress
	changed task.Bell    // rings when a request begins or ends
}

// begin records the start of a request. The caller must call end when the request is finished.
func (a *activity) begin() (end func()) {
	a.running.Add(1)
	a.changed.Ring()
	return func() {
		a.running.Add(-1)
		a.changed.Ring()
	}
}

// trackRequests returns a handler that runs h and records its requests.
func (a *activity) trackRequests(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer a.begin()()
		h.ServeHTTP(w, r)
	})
}

// trackCalls is trackRequests for an RPC method.
func (a *activity) trackCalls(h rpc.Handler) rpc.Handler {
	return func(ctx context.Context, q *rpc.Request) (any, error) {
		defer a.begin()()
		return h(ctx, q)
	}
}

// limitAtRest calls limit whenever the candidate has come to rest, and the function that limit returns
// when the rest ends. It runs until ctx is done, and leaves no limit in force.
func (a *activity) limitAtRest(ctx context.Context, raft stateSource, limit func() (restore func())) error {
	for {
		requested, committed := a.changed.Wait(), raft.Watch()
		if err := task.Pause(ctx, restDelay, nil); err != nil {
			return err
		}

		select {
		case <-requested:
			continue
		case <-committed:
			continue
		default:
		}

		restore := func() {}
		if a.running.Load() == 0 && len(raft.State().Nodes) <= maxRestingNodes {
			restore = limit()
		}
		select {
		case <-requested:
		case <-committed:
		case <-ctx.Done():
		}
		restore()
	}
}

// saveProcessors applies Config.LimitProcessors while this candidate is at rest, until ctx is done.
func (m *candidate) saveProcessors(ctx context.Context) error {
	return m.d.activity.limitAtRest(ctx, m.node, m.d.cfg.LimitProcessors)
}
