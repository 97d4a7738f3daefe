package access

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// leave lets node 4 report a tmux for each session of a key, and the other nodes nothing.
func (w *world) leave(key string, sessions ...string) {
	var r rpc.AccessReport
	for _, id := range sessions {
		r.Logins.Leftovers = append(r.Logins.Leftovers, rpc.Leftover{Session: id, Key: key, Processes: []rpc.LeftoverProcess{{PID: 40, Name: "tmux: server"}}})
	}
	w.hear(1, 2, 3)
	w.report(4, r)
	w.confirm()
}

func (w *world) wantDismissalAt(t *testing.T, place int) {
	t.Helper()
	if e := w.list()[0]; len(e.Remedies) <= place || e.Remedies[place].Command != remaining.FormatDismissal(e.ID) {
		t.Errorf("the dismissal is not remedy %d: %s", place, e.Remedy)
	}
}

func TestG4DismissalHidesNoOtherSession(t *testing.T) {
	w, bob := newWorld(t, cluster.MinFeatureLevel), makeFingerprint("bob")
	w.take("bob")
	w.leave(bob, "7")
	w.wantList(t, "after the removal", "bob process node4 left-running waiting")
	w.wantDismissalAt(t, 1)
	if e := w.list()[0]; !strings.Contains(e.Detail, "may be a colleague's") {
		t.Errorf("no warning of a tmux whose panes have no scopes: %s", e.Detail)
	}
	w.dismissAll()
	w.wantList(t, "after the dismissal", "")
	w.leave(bob, "7", "8")
	w.wantList(t, "with another session", "bob process node4 left-running waiting")
	w.dismissCause()
	w.give("bob", func(a *state.Admin) { a.SSH = []cluster.SSHKey{makeKey("new")} })
	w.leave(bob, "7", "8")
	w.wantList(t, "when the person is back", "")
	w.take("bob")
	w.leave(makeFingerprint("new"), "7")
	w.wantList(t, "when logind has used the ID again", "bob process node4 left-running waiting")
}

func TestG4DismissalEndsWithTheAccess(t *testing.T) {
	w, old := newWorld(t, cluster.MinFeatureLevel), makeFingerprint("bob")
	w.give("bob", func(a *state.Admin) { a.SSH = []cluster.SSHKey{makeKey("new")} })
	w.leave(old, "7")
	w.wantList(t, "after the replacement of a key", "bob process node4 left-running waiting")
	w.wantDismissalAt(t, 0)
	w.dismissCause()
	w.wantList(t, "after the dismissal", "")
	w.take("bob")
	w.leave(old, "7")
	w.wantList(t, "after the removal", "bob process node4 left-running waiting")
}

func TestLeftoversOfANode(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	old := w.S.Node(statetest.ID(2)).Keys.SSH[0].Fingerprint()
	w.renewKey(2, 1)
	w.leave(old, "7", "8")
	w.wantList(t, "after a renewal", "")
	w.setFlags(2, state.FlagPatch{MasterCandidate: new(false)})
	w.leave(old, "7", "8")
	w.wantList(t, "after the demotion", "node2 process node4 left-running waiting")
	w.Promote(2)
	w.leave(old, "7", "8")
	w.wantList(t, "as a candidate again", "")
	if proof := ProveLoss(w.observe(), Loss{Node: statetest.ID(2), Name: statetest.Name(2)}); len(proof.Findings) > 0 {
		t.Errorf("a candidate has a proof: %v", proof.Findings)
	}
	w.S.Node(statetest.ID(2)).Incarnation++
	w.wantList(t, "as a candidate after a reinstallation", "node2 process node4 left-running waiting")
	w.wantDismissalAt(t, 0)
	w.dismissCause()
	w.wantList(t, "after the dismissal", "")
}

func TestUnscopedLeftoverIsEndedByHand(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.take("bob")
	w.hear(1, 2, 3)
	left := rpc.Leftover{Session: "ssh1", Key: makeFingerprint("bob"), Unscoped: true, Processes: []rpc.LeftoverProcess{{PID: -1, Start: 5}, {PID: 40, Start: 900}}}
	w.report(4, rpc.AccessReport{Logins: rpc.LoginsReport{Leftovers: []rpc.Leftover{left}}})
	w.confirm()
	w.wantList(t, "after the removal", "bob process node4 left-running waiting")
	if e := w.list()[0]; !strings.HasPrefix(e.Remedies[0].Command, "for p in 40:900;") {
		t.Error(e.Remedy)
	}
}
