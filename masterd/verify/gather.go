package verify

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// gatherStates queries the state, clock and release of all online nodes in parallel, and reports the
// nodes that do not answer. It retries up to recheckTries times while any node has an old or stale map.
func (c *check) gatherStates(ctx context.Context) {
	c.writeSection("Gathering data (%d nodes)", len(c.listOnline()))

	failed := map[cluster.NodeID]error{}
	for try := 0; ; try++ {
		c.refreshState()
		c.now = c.clock()
		failed = c.askStates(ctx, failed)
		if try == recheckTries || (c.haveNewestMap() && !slices.ContainsFunc(slices.Collect(maps.Values(failed)), isMapStale)) {
			break
		}

		if task.Pause(ctx, recheckPause, nil) != nil {
			return
		}
	}

	c.askClocks(ctx, failed)
	c.askVersions(ctx, failed)

	for _, n := range c.listOnline() {
		switch err := failed[n.UUID]; {
		case cluster.CodeOf(err) == cluster.CodeTooOld:
			c.reportTooOld(n, err)
		case !c.reportOutdated(n) && err != nil:
			c.reportUnreachable(ctx, n, err)
		}
	}
}

// reportUnreachable reports a node whose state could not be fetched. Depending on err, the node has a
// stale map or no map, does not answer, or another machine answers at its address.
func (c *check) reportUnreachable(ctx context.Context, n *state.Node, err error) {
	if isMapStale(err) {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()

		if c.isClockAhead(n) {
			c.reportNodeNotice(n, "is not checked until the clocks agree", "its candidate map is stale")
			return
		}
		c.diagnoseStaleMap(ctx, n)
		return
	}

	if cluster.CodeOf(err) == cluster.CodeNoMap {
		c.reportNode(n, wire.CodeNodeMap, "has no candidate map, so it refuses all calls: %v", err).
			setCause("has no candidate map, so it refuses all calls", "").
			setRemedies(RepairNone, health.AdviseTrust(n.Name, c.held.Hash))
		return
	}

	c.reportUnresponsive(n, err)
}

// reportUnresponsive reports a node whose noded gives no answer.
func (c *check) reportUnresponsive(n *state.Node, err error) {
	var f *Finding
	switch why := describeError(err); {
	case cluster.CodeOf(err) == cluster.CodeIdentityMismatch:
		f = c.reportNode(n, wire.CodeNodeRPC, "while contacting node: %v", err).setCause("the machine at its address has another identity", why)
	case errors.Is(err, ErrSlow):
		f = c.reportNode(n, wire.CodeNodeRPC, "while contacting node: %s", health.SlowText).setCause(health.SlowText, "")
		f.setRemedies(RepairNone, health.Slow.ListRemedies(n)...)
		c.silent[n.UUID] = f.setCondition(health.TooSlow)
		return
	case hasTimedOut(err):
		f = c.reportNode(n, wire.CodeNodeRPC, "while contacting node: no answer from %s", netip.AddrPortFrom(n.Addresses[0], n.Ports.Noded)).
			setCause("noded does not answer ("+why+")", "")
	case errors.As(err, new(syscall.Errno)):
		text := "noded does not answer (" + why + ")"
		f = c.reportNode(n, wire.CodeNodeRPC, "while contacting node: %s", text).setCause(text, "")
	default:
		f = c.reportNode(n, wire.CodeNodeRPC, "while contacting node: %v", err).setCause("noded does not answer", why)
	}

	gone := health.AdviseIfGone(n, c.answers[c.s.Master].TooFewAnswers)
	f.setRemedies(RepairNone, ClassifyError(err).ListAllRemedies(c.s, n, gone)...)
	c.silent[n.UUID] = f.setCondition(health.Unreachable)
}

func hasTimedOut(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// describeError returns a short reason why a call failed, without the context that wrapping has added
// to err.
func describeError(err error) string {
	if hasTimedOut(err) {
		return "timed out"
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno.Error()
	}
	return extractMessage(err)
}

// haveNewestMap reports whether every node that answered has the newest published map version.
func (c *check) haveNewestMap() bool {
	for _, a := range c.answers {
		if a.Version != c.held.At() {
			return false
		}
	}
	return true
}

// unresponsiveError wraps the error of a node that timed out. Such a node is not queried again, because each
// retry would cost another full timeout.
type unresponsiveError struct{ error }

// Unwrap returns the error of the call that timed out.
func (s unresponsiveError) Unwrap() error { return s.error }

func isUnresponsive(err error) bool { return errors.As(err, new(unresponsiveError)) }

// listNotTimedOut returns the nodes that are not offline, and whose last call did not time out.
func (c *check) listNotTimedOut(failed map[cluster.NodeID]error) []*state.Node {
	return slices.DeleteFunc(slices.Clone(c.listOnline()), func(n *state.Node) bool { return isUnresponsive(failed[n.UUID]) })
}

// askStates queries the state of all online nodes, stores the replies in c.answers, and returns the
// errors by node. The parameter before holds the errors of the previous round. Nodes that timed out
// in that round are skipped.
func (c *check) askStates(ctx context.Context, before map[cluster.NodeID]error) map[cluster.NodeID]error {
	ctx, cancel := context.WithTimeout(ctx, c.scaleTimeout())
	defer cancel()

	var mu sync.Mutex
	c.answers = map[cluster.NodeID]rpc.NodeState{}
	c.readings = map[cluster.NodeID]clocks.Reading{}
	failed := map[cluster.NodeID]error{}
	for _, n := range c.listOnline() {
		if isUnresponsive(before[n.UUID]) {
			failed[n.UUID] = before[n.UUID]
		}
	}

	task.ForEach(c.listNotTimedOut(before), task.Unlimited, func(_ int, n *state.Node) {
		began := time.Now()
		sent := c.clock()
		a, err := c.ask.State(ctx, n.UUID)
		got := c.clock()

		mu.Lock()
		defer mu.Unlock()
		switch {
		case err == nil:
			c.answers[n.UUID] = a
			c.recordClock(n, a.Time, sent, got)
		case time.Since(began) >= unansweredAfter:
			failed[n.UUID] = unresponsiveError{err}
		default:
			failed[n.UUID] = err
		}
	})
	return failed
}

// scaleTimeout returns the timeout for a request that goes to all nodes at once. It grows with the size
// of the cluster.
func (c *check) scaleTimeout() time.Duration {
	return max(askTimeout, time.Duration(len(c.listOnline()))*perNode)
}

// listOnline returns the nodes that are not offline, sorted by name. The result is cached, because many
// checks call it, some of them once per node.
func (c *check) listOnline() []*state.Node {
	if c.nodesOf != c.s {
		c.nodes = slices.DeleteFunc(c.s.SortedNodes(), func(n *state.Node) bool { return n.Flags.Offline })
		c.nodesOf = c.s
	}
	return c.nodes
}

// forEachAnswer calls f for each node that answered.
func (c *check) forEachAnswer(f func(n *state.Node, a rpc.NodeState)) {
	for _, n := range c.listOnline() {
		if a, ok := c.answers[n.UUID]; ok {
			f(n, a)
		}
	}
}
