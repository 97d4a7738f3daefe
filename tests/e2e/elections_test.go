package e2e

import (
	"context"
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"
	"syscall"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// elections holds a test to the rule that a healthy master stays in office: until the test causes a
// fault, only the handovers that it asks for may begin a term.
type elections struct {
	nodes    []lab.Node
	allowed  atomic.Int64 // how many terms may have begun since the cluster was created
	hasFault atomic.Bool
}

// electionsByDir has the elections of each cluster that a test has open. Its subtests share them.
var electionsByDir sync.Map

// watchElections checks the rule when the test ends.
func (w *world) watchElections() {
	w.T.Helper()
	stored, isWatched := electionsByDir.LoadOrStore(w.Dir(), &elections{nodes: w.ListNodes()})
	if w.elections = stored.(*elections); isWatched {
		return
	}
	w.elections.allowed.Store(max(w.countTerms(), 1)) // the test may create the cluster
	w.T.Cleanup(func() {
		electionsByDir.Delete(w.Dir())
		w.noteFault()
	})
}

// noteFault checks the rule for the last time. A test calls it before it does what may cause an
// election. Kill, Stop, Signal and Partition do so by themselves.
func (w *world) noteFault() {
	w.T.Helper()
	if w.elections.hasFault.Swap(true) {
		return
	}
	if extra := w.countTerms() - w.elections.allowed.Load(); extra > 0 {
		w.T.Errorf("a healthy master was deposed: %d elections without a fault or a handover", extra)
	}
}

// noteHandover allows one more term.
func (w *world) noteHandover() { w.elections.allowed.Add(1) }

// countTerms returns how often a masterd has begun to lead.
func (w *world) countTerms() (count int64) {
	w.T.Helper()
	for _, n := range w.elections.nodes {
		won, err := kit.LogSays(n, lab.Masterd, 0, `"msg":"leading"`)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // the test may have removed its cluster
			w.T.Error(err)
		}
		count += int64(won)
	}
	return count
}

// Signal is that of the cluster. All signals but that for a reload are faults.
func (w *world) Signal(ctx context.Context, node, daemon string, sig syscall.Signal) error {
	if sig != syscall.SIGHUP {
		w.noteFault()
	}
	return w.Cluster.Signal(ctx, node, daemon, sig)
}

// Partition is that of the cluster, and notes the fault.
func (w *world) Partition(ctx context.Context, nodes ...string) error {
	w.noteFault()
	return w.Cluster.Partition(ctx, nodes...)
}
