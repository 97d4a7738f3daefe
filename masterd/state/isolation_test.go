package state_test

import (
	"encoding/json"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki"
)

// isolationLab is a cluster of three nodes in which dana has the scope tag:db.
type isolationLab struct{ *statetest.Lab }

func newIsolationLab(tb statetest.TB) isolationLab {
	l := isolationLab{statetest.New(tb)}
	l.Add(2)
	l.Add(3)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelScopes})
	l.Do(state.KindAdmin, makeScoped("dana", state.Scope{Tags: []string{"db"}}))
	return l
}

func makeScoped(name string, c state.Scope) state.AdminChange {
	a := person(name, 1)
	a.Scope = &c
	return state.AdminChange{Name: name, Set: &a}
}

// submitRemote returns the update that links a command to a job of the remote API.
func (l isolationLab) submitRemote() *state.JobUpdate {
	op := json.RawMessage(`{"OP_ID":"OP_TEST_DELAY","rapi":true}`)
	id := l.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{op}, Summary: []string{"test"}}).JobID
	return &state.JobUpdate{ID: id, Status: state.JobSuccess}
}

// admit makes a join token for node i, and uses it. Like the master, it asks for a master
// capable node unless the record or the former node says otherwise.
func (l isolationLab) admit(i int, edit func(*pki.Record)) error {
	r := l.Record(i)
	edit(&r)
	if _, err := l.Try(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: r}); err != nil {
		return err
	}
	n := statetest.Node(i)
	n.Record, n.Node, n.Incarnation = r.ID, r.Node, l.S.NextIncarnation(r.Node)
	if r.MasterCapable != nil {
		n.MasterCapable = *r.MasterCapable
	} else if old := l.S.Node(r.Node); old != nil {
		n.MasterCapable = old.Flags.MasterCapable
	}
	_, err := l.Try(state.KindNodeAdmit, n)
	return err
}

func (l isolationLab) mustAdmit(i int, edit func(*pki.Record)) {
	l.TB.Helper()
	if err := l.admit(i, edit); err != nil {
		l.TB.Fatalf("admit node %d: %v", i, err)
	}
}

// want checks the isolation and the mark of node i, and whether dana is root there.
func (l isolationLab) want(i int, isolation state.Isolation, marked, open bool) {
	l.TB.Helper()
	n := l.S.NodeByName(statetest.Name(i))
	if got := len(l.S.HeadMap().ListPeopleOn(n.UUID)) > 0; n.Isolation != isolation || n.WasScoped != marked || got != open {
		l.TB.Fatalf("isolation %q, marked %t, open %t; want %q, %t, %t", n.Isolation, n.WasScoped, got, isolation, marked, open)
	}
}

func (l isolationLab) wantRefused(code cluster.Code, kind string, body any) {
	l.TB.Helper()
	if _, err := l.Try(kind, body); cluster.CodeOf(err) != code {
		l.TB.Fatalf("%s: %v, want %s", kind, err, code)
	}
}

func setCapable(i int, capable bool) state.NodeChange {
	return state.NodeChange{Node: statetest.ID(i), Flags: &state.FlagPatch{MasterCapable: &capable}}
}

func TestIsolationNeedsRootAndTheNode(t *testing.T) {
	l, c := newIsolationLab(t), setCapable(2, false)
	c.AddTags = []string{"db"}
	l.Do(state.KindNodeChange, c)
	l.want(2, "", false, false)
	l.wantRefused(cluster.CodeConflict, state.KindNodeIsolation, state.NodeIsolation{Node: c.Node, Serial: l.S.Node(c.Node).Serial})
	c.Isolate, c.Job = true, l.submitRemote()
	l.wantRefused(cluster.CodeForbidden, state.KindNodeChange, c)
	c.Job = nil
	l.Do(state.KindNodeChange, c)
	l.want(2, state.IsolationConfirmed, false, false)

	early := state.NodeIsolation{Node: c.Node, Serial: l.S.Node(c.Node).Serial}
	l.Do(state.KindNodeChange, setCapable(2, true))
	l.want(2, "", false, false)
	l.Do(state.KindNodeChange, c)
	l.wantRefused(cluster.CodeConflict, state.KindNodeIsolation, early) // it may have been a candidate since
	l.ReportIsolation(2)
	l.want(2, state.IsolationComplete, true, true)
}

func TestIsolationNeedsLevel7(t *testing.T) {
	l, c := isolationLab{people(t)}, setCapable(2, false)
	c.Isolate = true
	l.wantRefused(cluster.CodeConflict, state.KindNodeChange, c)
	if err := l.admit(4, func(r *pki.Record) { r.Tags = []string{"db"} }); err == nil {
		t.Error("an admission has tags")
	}
	l.mustAdmit(4, func(r *pki.Record) { r.MasterCapable = new(false) })
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelScopes})
	l.want(4, "", false, false)
}

func TestOnlyRootClearsTheMark(t *testing.T) {
	l, c := newIsolationLab(t), setCapable(2, true)
	l.Isolate(2, "db")
	l.wantRefused(cluster.CodeConflict, state.KindNodeChange, c)
	c.Unmark, c.Job = true, l.submitRemote()
	l.wantRefused(cluster.CodeForbidden, state.KindNodeChange, c)
	c.Job = nil
	l.Do(state.KindNodeChange, c)
	l.want(2, state.IsolationEnding, false, false)

	keys := statetest.Keys(2, 0)
	l.wantRefused(cluster.CodeConflict, state.KindNodeChange, state.NodeChange{Node: c.Node, Flags: &state.FlagPatch{MasterCandidate: new(true)}, Keys: &keys})
	l.ReportIsolation(2)
	l.want(2, "", false, false)
	l.Promote(2)
}

func TestMarkOutlastsTagsReaddAndRemoval(t *testing.T) {
	l := newIsolationLab(t)
	l.Isolate(2, "db")
	l.mustAdmit(2, func(*pki.Record) {})
	l.want(2, state.IsolationConfirmed, true, false)
	l.ReportIsolation(2)
	l.want(2, state.IsolationComplete, true, true)
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), DelTags: []string{"db"}})
	l.want(2, state.IsolationComplete, true, false)

	askCapable := func(r *pki.Record) { r.MasterCapable = new(true) }
	if l.admit(2, askCapable) == nil {
		t.Error("readd makes it master capable")
	}
	l.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(2)})
	for range state.MaxRemoved + 1 {
		l.Do(state.KindNodeRemove, state.NodeRemove{Node: l.Add(4)})
	}
	l.reload()
	if l.admit(2, askCapable) == nil {
		t.Error("add makes it master capable")
	}
	l.mustAdmit(2, func(r *pki.Record) { r.Node = statetest.ID(22) })
	l.want(2, "", true, false)
	if l.S.Node(statetest.ID(22)).Flags.MasterCapable {
		t.Error("it is master capable by default")
	}
	l.reload()
}

// reload replaces the state with its snapshot.
func (l isolationLab) reload() {
	l.TB.Helper()
	b, err := state.EncodeSnapshot(l.S)
	if err == nil {
		l.S, err = state.DecodeSnapshot(b)
	}
	if err != nil {
		l.TB.Fatalf("snapshot: %v", err)
	}
}

func TestAdmissionsGiveTagsAndIsolation(t *testing.T) {
	l := newIsolationLab(t)
	l.mustAdmit(4, func(r *pki.Record) { r.MasterCapable, r.Tags = new(false), []string{"db"} })
	l.ReportIsolation(4)
	l.want(4, state.IsolationComplete, true, true)

	l.mustAdmit(5, func(r *pki.Record) { r.MasterCapable, r.Tags, r.Remote = new(false), []string{"db"}, true })
	l.want(5, "", false, false)
	l.Isolate(5, "db")
	l.want(5, state.IsolationComplete, false, false) // root has not confirmed the machine
	if got := l.S.ListWithheldPeople(l.S.Node(statetest.ID(5))); !slices.Equal(got, []string{"dana"}) {
		t.Errorf("withheld: %q", got)
	}
	l.Do(state.KindGrantsConfirm, state.GrantsConfirm{Nodes: []cluster.NodeID{statetest.ID(5)}})
	l.want(5, state.IsolationComplete, true, true)
}

func TestRootConfirmsATagByAddingItAgain(t *testing.T) {
	l := newIsolationLab(t)
	l.Isolate(2)
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), AddTags: []string{"db", "web"}, Job: l.submitRemote()})
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), AddTags: []string{"web"}})
	l.want(2, state.IsolationComplete, false, false)
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), AddTags: []string{"db"}})
	l.want(2, state.IsolationComplete, true, true)
}

func TestScopeCannotNameARemotelyRenamedNode(t *testing.T) {
	l, id := newIsolationLab(t), statetest.ID(2)
	onNode := state.Scope{Nodes: []cluster.NodeID{id}}
	l.Do(state.KindAdmin, makeScoped("erin", onNode))
	l.Do(state.KindNodeAddress, state.NodeAddress{Node: id, Name: new(cluster.Name("db.lab.test")), Job: l.submitRemote()})
	l.Isolate(2)
	l.Do(state.KindAdmin, makeScoped("erin", onNode))
	l.wantRefused(cluster.CodeConflict, state.KindAdmin, makeScoped("dana", onNode))
	l.Do(state.KindGrantsConfirm, state.GrantsConfirm{Nodes: []cluster.NodeID{id}})
	l.Do(state.KindAdmin, makeScoped("dana", onNode))
}

// TestOnlyRootRenamesAMarkedNode: after a removal, only the name has the mark.
func TestOnlyRootRenamesAMarkedNode(t *testing.T) {
	l := newIsolationLab(t)
	l.Isolate(2, "db")
	c := state.NodeAddress{Node: statetest.ID(2), Name: new(cluster.Name("other.lab.test")), Job: l.submitRemote()}
	l.wantRefused(cluster.CodeConflict, state.KindNodeAddress, c)
	l.Do(state.KindNodeAddress, state.NodeAddress{Node: c.Node, Name: new(statetest.Name(2)), Job: c.Job})
	c.Job = nil
	l.Do(state.KindNodeAddress, c)
	if !l.S.IsMarked(*c.Name) {
		t.Error("the new name has no mark")
	}
}

func TestNoRestoreOntoAMarkedNode(t *testing.T) {
	l := newIsolationLab(t)
	l.Isolate(2, "db")
	for i, want := range map[int]cluster.Code{2: cluster.CodeConflict, 3: ""} {
		n, keys := *l.S.Node(statetest.ID(i)), statetest.Keys(i, 0)
		n.Incarnation, n.Keys, n.Isolation, n.WasScoped = 2, &keys, "", false
		r := state.Revival{Self: n.UUID, Maps: [][]byte{l.S.Head().Payload}, Gossip: l.S.Gossip, Issued: l.Now, Replace: &n}
		if _, err := state.Recover(l.S, r); (err == nil) != (want == "") || err != nil && cluster.CodeOf(err) != want {
			t.Errorf("node %d: %v", i, err)
		}
	}
}

// TestRecoveryCancelsAPendingIsolation: the removal of the tag makes no map, so the older state looks current.
func TestRecoveryCancelsAPendingIsolation(t *testing.T) {
	l, c := newIsolationLab(t), setCapable(2, false)
	c.Isolate, c.AddTags = true, []string{"db"}
	l.Do(state.KindNodeChange, c)
	old := l.S
	l.Do(state.KindNodeChange, state.NodeChange{Node: c.Node, DelTags: c.AddTags})
	l.S = mustRecover(t, old, revival(l.Lab, 1))
	l.ReportIsolation(2)
	l.want(2, "", false, false)
}
