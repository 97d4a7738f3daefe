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

	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/task"
	"rolekey/masterd/internal/callerror"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// gatherStates asks all nodes that are not offline in parallel. It repeats this until all that
// answer have the newest map, or until it is clear that they do not.
func (c *check) gatherStates(ctx context.Context) {
	c.writeSection("Gathering data (%d nodes)", len(c.listOnline()))
	failed := map[cluster.NodeID]error{}
	for try := 0; ; try++ {
		c.refreshState()
		c.now = c.clock()
		failed = c.askStates(ctx, failed)
		if try == settleTries || (c.haveNewestMap() && !slices.ContainsFunc(slices.Collect(maps.Values(failed)), isMapStale)) {
			break
		}
		if task.Pause(ctx, settlePause) != nil {
			return
		}
	}
	c.askClocks(ctx, failed)
	c.askVersions(ctx, failed)
	for _, n := range c.listOnline() {
		if err := failed[n.UUID]; !c.reportOutdated(n) && err != nil {
			c.reportUnreachable(ctx, n, err)
		}
	}
}

// reportUnreachable reports a node that does not answer, or whose address another node uses.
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
		c.reportNode(n, CodeNodeMap, "has no candidate map, so it refuses all calls: %v", err).
			setCause("has no candidate map, so it refuses all calls", "").
			setRemedies(RepairNone, runOnNode(n.Name, "noded trust %s", c.held.Hash))
		return
	}
	c.reportSilence(n, err)
}

// reportSilence reports a node whose noded gives no answer.
func (c *check) reportSilence(n *state.Node, err error) {
	var f *Finding
	switch why := describeError(err); {
	case cluster.CodeOf(err) == cluster.CodeIdentityMismatch:
		f = c.reportNode(n, CodeNodeRPC, "while contacting node: %v", err).setCause("the machine at its address has another identity", why)
	case errors.Is(err, callerror.ErrSlow):
		f = c.reportNode(n, CodeNodeRPC, "while contacting node: %s", health.SlowText).setCause(health.SlowText, "")
		f.setRemedies(RepairNone, health.Slow.ListRemedies(n)...)
		c.silent[n.UUID] = f.setCondition(health.TooSlow)
		return
	case hasTimedOut(err):
		f = c.reportNode(n, CodeNodeRPC, "while contacting node: no answer from %s", netip.AddrPortFrom(n.Addresses[0], n.Ports.Noded)).
			setCause("noded does not answer ("+why+")", "")
	case errors.As(err, new(syscall.Errno)):
		text := "noded does not answer (" + why + ")"
		f = c.reportNode(n, CodeNodeRPC, "while contacting node: %s", text).setCause(text, "")
	default:
		f = c.reportNode(n, CodeNodeRPC, "while contacting node: %v", err).setCause("noded does not answer", why)
	}
	gone := health.AdviseIfGone(n, c.answers[c.s.Master].TooFewAnswers)
	f.setRemedies(RepairNone, callerror.ClassifyError(err).ListAllRemedies(c.s, n, gone)...)
	c.silent[n.UUID] = f.setCondition(health.Unreachable)
}

func hasTimedOut(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// describeError returns why a call failed, without the operations that the error has passed.
func describeError(err error) string {
	if hasTimedOut(err) {
		return "timed out"
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno.Error()
	}
	return extractMessage(err)
}

// haveNewestMap reports whether every answer is based on the newest map.
func (c *check) haveNewestMap() bool {
	for _, a := range c.answers {
		if a.Version != c.held.At() {
			return false
		}
	}
	return true
}

// silence marks a node that did not answer. It is not asked again, because that would
// take as long again.
type silence struct{ error }

// Unwrap returns why it did not answer.
func (s silence) Unwrap() error { return s.error }

func isSilence(err error) bool { return errors.As(err, new(silence)) }

// listNotSilent returns the nodes that are not offline, and whose last call did not time out.
func (c *check) listNotSilent(failed map[cluster.NodeID]error) []*state.Node {
	return slices.DeleteFunc(slices.Clone(c.listOnline()), func(n *state.Node) bool { return isSilence(failed[n.UUID]) })
}

// askStates stores the answers of all nodes, and returns the errors of those that did not
// answer.
func (c *check) askStates(ctx context.Context, before map[cluster.NodeID]error) map[cluster.NodeID]error {
	ctx, cancel := context.WithTimeout(ctx, c.scaleTimeout())
	defer cancel()

	var mu sync.Mutex
	c.answers = map[cluster.NodeID]rpc.NodeState{}
	c.readings = map[cluster.NodeID]clocks.Reading{}
	failed := map[cluster.NodeID]error{}
	for _, n := range c.listOnline() {
		if isSilence(before[n.UUID]) {
			failed[n.UUID] = before[n.UUID]
		}
	}

	task.ForEach(c.listNotSilent(before), task.Unlimited, func(_ int, n *state.Node) {
		began := time.Now()
		sent := c.clock()
		a, err := c.ask.State(ctx, n.UUID)
		got := c.clock()

		mu.Lock()
		defer mu.Unlock()
		switch {
		case err == nil:
			c.answers[n.UUID] = a
			c.noteClock(n, a.Time, sent, got)
		case time.Since(began) >= unanswered:
			failed[n.UUID] = silence{err}
		default:
			failed[n.UUID] = err
		}
	})
	return failed
}

// scaleTimeout returns how long the nodes may take to answer a question to all of them.
func (c *check) scaleTimeout() time.Duration {
	return max(askTimeout, time.Duration(len(c.listOnline()))*perNode)
}

// listOnline returns the nodes that are not offline, by name. Many steps ask for each node.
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
