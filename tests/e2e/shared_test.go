package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// rested returns the large cluster in its normal state: all daemons run, only nodes 1 to 3 are
// candidates, and no work is pending.
func rested(t *testing.T) *world {
	t.Helper()
	return borrow(t, largeDir, "node1", "node2", "node3")
}

// borrow returns a cluster that tests share, in which the named nodes are the candidates. A test
// may leave other candidates, cuts, and daemons that it has stopped. All else it must undo, or it
// fails. After a failure the next test gets a new cluster; see share.run.
func borrow(t *testing.T, dir string, candidates ...string) *world {
	t.Helper()
	w := open(t, dir)
	w.WaitUntilIdle()
	before := w.takeInventory()
	t.Cleanup(func() {
		if t.Failed() {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), 3*limit)
		defer cancel()
		after := &world{World: kit.NewWorld(ctx, t, w.Cluster, limit), elections: w.elections}
		defer func() {
			if t.Failed() {
				t.Log("the test has left the shared cluster damaged")
			}
		}()
		after.wantDaemons()
		after.rest(candidates...)
		after.wantNoFindings()
		if now := after.takeInventory(); now != before {
			t.Errorf("the cluster had\n%s\nand has\n%s", before, now)
		}
	})
	return w
}

// takeInventory lists the nodes, people and grants of the cluster.
func (w *world) takeInventory() string {
	w.T.Helper()
	return w.admin(0, "sh", "-ec", `gnt-node list --no-headers -o name,offline,drained,tags
gnt-cluster admin list
gnt-cluster grants show | sed '/^#/d'`).Stdout
}

// stopped has the folders of the nodes on which a test has ended a daemon, until it starts them.
var stopped sync.Map

// Kill is that of the cluster, and notes that the test has ended the daemon.
func (w *world) Kill(ctx context.Context, node, daemon string) error {
	w.noteFault()
	return errors.Join(w.noteStopped(ctx, true, node), w.Cluster.Kill(ctx, node, daemon))
}

// Stop is that of the cluster, and notes that the test has ended the daemons.
func (w *world) Stop(ctx context.Context, nodes ...string) error {
	w.noteFault()
	return errors.Join(w.noteStopped(ctx, true, nodes...), w.Cluster.Stop(ctx, nodes...))
}

// Start is that of the cluster, and notes that the daemons must run.
func (w *world) Start(ctx context.Context, nodes ...string) error {
	return errors.Join(w.noteStopped(ctx, false, nodes...), w.Cluster.Start(ctx, nodes...))
}

func (w *world) noteStopped(ctx context.Context, is bool, nodes ...string) error {
	for _, name := range nodes {
		n, err := w.Node(ctx, name)
		if err != nil {
			return err
		}
		stopped.Store(n.Root, is)
	}
	return nil
}

// wantDaemons fails if a daemon has ended by itself.
func (w *world) wantDaemons() {
	w.T.Helper()
	for _, n := range w.ListNodes() {
		if is, _ := stopped.Load(n.Root); is != true && slices.Contains([]int{n.PIDs.Noded, n.PIDs.Masterd, n.PIDs.SSHD}, 0) {
			w.T.Fatalf("a daemon of %s has ended, and the test has not stopped it: %+v", n.Name, n.PIDs)
		}
	}
}

// wantNoFindings runs verify once, which must have neither errors nor warnings.
func (w *world) wantNoFindings() {
	w.T.Helper()
	r, err := w.tryAdmin("gnt-cluster", "verify", "--json")
	w.Check(err)
	var v verified
	if err := json.Unmarshal([]byte(r.Stdout), &v); err != nil {
		w.T.Fatal(fmt.Errorf("%w: %w", err, r.Want(0)))
	}
	if r.Code != 0 || len(v.Errors)+len(v.Warnings) > 0 {
		w.T.Fatalf("verify ends with %d\nerrors: %+v\nwarnings: %+v", r.Code, v.Errors, v.Warnings)
	}
}

// rest ends all cuts, starts all daemons, and makes exactly the named nodes candidates.
func (w *world) rest(candidates ...string) {
	w.T.Helper()
	if err := w.Heal(w.Ctx); err != nil && !errors.Is(err, lab.ErrNoNamespaces) {
		w.T.Fatal(err)
	}
	w.startAll()
	w.WaitUntilIdle()
	m, changed := w.readMap(), false
	change := func(args ...string) {
		w.T.Helper()
		w.admin(0, args...)
		m, changed = w.readMap(), true
	}
	if !slices.Contains(candidates, w.FindNode(w.FindMaster()).Short()) {
		if !m.Has(w.FindNode(candidates[0]).Name) {
			change("gnt-node", "modify", "-C", "yes", candidates[0])
		}
		change("gnt-cluster", "master-failover", "--to", candidates[0])
		w.WaitUntilIdle()
	}
	for _, n := range w.ListNodes() {
		if want := slices.Contains(candidates, n.Short()); m.Has(n.Name) != want {
			change("gnt-node", "modify", "-C", map[bool]string{true: "yes", false: "no"}[want], n.Name)
		}
	}
	if changed {
		w.WaitUntilIdle()
	}
}
