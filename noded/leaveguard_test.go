package noded

import (
	"os"
	"strings"
	"testing"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
)

// staysWhole orders a node to leave, which must refuse, name what would be lost,
// and keep all of it. So must whoever wants the machine to be a new node, and
// never by a hint to leave, nor to recover where nothing is lost.
func staysWhole(t *testing.T, h *host, lost, instead string) {
	t.Helper()
	err := h.post(rpc.LocalLeave, struct{}{}, nil)
	wantCode(t, "leave", err, cluster.CodeConflict)
	if !strings.Contains(err.Error(), lost) || !strings.Contains(cluster.HintOf(err), instead) {
		t.Errorf("leave: %v; hint: %s; want %q and %q", err, cluster.HintOf(err), lost, instead)
	}
	_, initErr := h.init(initRequest(h))
	_, joinErr := h.join("rk1.x")
	restoreErr := h.post(rpc.LocalRestore, rpc.RestoreRequest{Name: h.name}, nil)
	fresh := h.member().keeper.Fresh()
	for what, err := range map[string]error{"init": initErr, "join": joinErr, "restore": restoreErr} {
		if hint := cluster.HintOf(err); err == nil || hint == "" || strings.Contains(hint, "leave") || fresh && strings.Contains(hint, "candidates") {
			t.Errorf("%s: %v; hint: %s", what, err, hint)
		}
	}
	if s := h.status(); s.State != "member" || h.masterd.destroyed {
		t.Errorf("something of it is gone: %+v", s)
	}
}

// TestG7LeaveKeepsACandidate: its state may be the last copy.
func TestG7LeaveKeepsACandidate(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	staysWhole(t, first, "lost for good", "--yes-do-it")
	h := joined(t, w)
	h.allowCalls()
	w.promote(h, false)
	w.mustPush(h.member().id.Node)
	staysWhole(t, h, "no other one answers", "bring the other candidates back") // the other one does not know this node yet
	w.mustPush(first.member().id.Node)
	staysWhole(t, h, "a copy of its state", "gnt-node remove")
	first.stop()
	staysWhole(t, h, "no other one answers", "--yes-do-it")
	if err := h.post(rpc.LocalLeave, rpc.LeaveRequest{Certain: true}, nil); err != nil || h.status().State != "none" {
		t.Errorf("told that it is certain: %v", err)
	}
}

// TestLeaveHearsOfTheRemoval: right after gnt-node remove, or demote, the node
// itself may not have heard.
func TestLeaveHearsOfTheRemoval(t *testing.T) {
	for name, end := range map[string]func(w *world, id cluster.NodeID){
		"demoted": func(w *world, id cluster.NodeID) { w.demote(id) },
		"removed": func(w *world, id cluster.NodeID) {
			w.demote(id)
			w.next(func(*candmap.Map) { w.nodes = w.nodes[:1] })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, first := founded(t)
			h := joined(t, w)
			w.promote(h, false)
			for _, n := range []*host{first, h} {
				w.mustPush(n.member().id.Node)
			}
			end(w, h.member().id.Node)
			w.mustPush(first.member().id.Node)
			h.allowCalls()
			if err := h.post(rpc.LocalLeave, struct{}{}, nil); err != nil {
				t.Errorf("%v; hint: %s", err, cluster.HintOf(err))
			}
		})
	}
}

// TestLeaveOfANodeThatDoesNotRun goes by what lies on disk.
func TestLeaveOfANodeThatDoesNotRun(t *testing.T) {
	t.Parallel()
	w, _ := founded(t)
	h := joined(t, w)
	h.stop()
	write(t, h.cfg.Paths.ServerCert(), []byte("damaged"))
	if err := os.MkdirAll(h.cfg.Paths.MasterdDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, h.cfg.Paths.CandidateCert(), []byte("x"))
	h.up()
	err := h.post(rpc.LocalLeave, struct{}{}, nil)
	if cluster.CodeOf(err) != cluster.CodeConflict || !strings.Contains(err.Error(), "last copy") {
		t.Errorf("a candidate that does not run: %v", err)
	}
	if err := h.post(rpc.LocalLeave, rpc.LeaveRequest{Certain: true}, nil); err != nil {
		t.Error(err)
	}
}

// TestG7NewClusterSparesState: a machine that lost its node folder may still hold
// the last copy of a cluster's state.
func TestG7NewClusterSparesState(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.masterd.start()
	h.up()
	if err := os.MkdirAll(h.cfg.Paths.MasterdDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, h.cfg.Paths.RaftDB(), []byte("state"))
	_, err := h.init(initRequest(h))
	restoreErr := h.post(rpc.LocalRestore, rpc.RestoreRequest{Name: h.name}, nil)
	for what, err := range map[string]error{"init": err, "restore": restoreErr} {
		if cluster.CodeOf(err) != cluster.CodeConflict || !strings.Contains(cluster.HintOf(err), "last copy") {
			t.Errorf("%s: %v", what, err)
		}
	}
	wantCode(t, "leave", h.post(rpc.LocalLeave, struct{}{}, nil), cluster.CodeNoMap)
	if h.read(h.cfg.Paths.RaftDB()) != "state" {
		t.Error("the state is gone")
	}
}
