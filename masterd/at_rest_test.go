package masterd

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// restingCandidate runs limitAtRest on a state that the test controls.
type restingCandidate struct {
	activity
	t         *testing.T
	state     *state.State
	committed task.Bell
	limits    atomic.Int32 // number of limits in force
}

func (c *restingCandidate) State() *state.State    { return c.state }
func (c *restingCandidate) Watch() <-chan struct{} { return c.committed.Wait() }

func withRestingCandidate(t *testing.T, nodes int, f func(c *restingCandidate)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &restingCandidate{t: t, state: &state.State{Nodes: map[cluster.NodeID]*state.Node{}}}
		for i := range nodes {
			c.state.Nodes[statetest.ID(i+1)] = new(state.Node)
		}

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() {
			_ = c.limitAtRest(ctx, c, func() func() {
				c.limits.Add(1)
				return func() { c.limits.Add(-1) }
			})
		}()
		synctest.Wait()

		f(c)
		cancel()
		c.expectAfter(0, "after the end", 0)
	})
}

func (c *restingCandidate) expectAfter(pause time.Duration, when string, want int32) {
	c.t.Helper()
	time.Sleep(pause) // why-sleep: virtual time
	synctest.Wait()
	if got := c.limits.Load(); got != want {
		c.t.Errorf("%s: %d limits are in force, want %d", when, got, want)
	}
}

func TestCommitEndsRest(t *testing.T) {
	withRestingCandidate(t, maxRestingNodes, func(c *restingCandidate) {
		c.expectAfter(restDelay-1, "after the start", 0)
		c.expectAfter(1, "at rest", 1)
		for range 20 {
			c.committed.Ring()
			c.expectAfter(0, "at a commit", 0)
			c.expectAfter(restDelay-1, "between commits", 0)
		}
		c.expectAfter(restDelay+1, "at rest again", 1)
	})
}

func TestRunningRequestPreventsRest(t *testing.T) {
	withRestingCandidate(t, 8, func(c *restingCandidate) {
		work := func() {
			c.expectAfter(0, "at the start of a request", 0)
			c.expectAfter(time.Hour, "during a request", 0)
		}

		c.expectAfter(restDelay, "at rest", 1)
		c.trackRequests(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { work() })).ServeHTTP(nil, nil)
		c.expectAfter(restDelay, "after a request", 1)
		_, _ = c.trackCalls(func(context.Context, *rpc.Request) (any, error) { work(); return nil, nil })(c.t.Context(), nil)
		c.expectAfter(restDelay, "after a call", 1)
	})
}

func TestLargeClusterKeepsProcessors(t *testing.T) {
	withRestingCandidate(t, maxRestingNodes+1, func(c *restingCandidate) { c.expectAfter(time.Hour, "at rest", 0) })
}
