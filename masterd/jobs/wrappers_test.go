package jobs

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding/fault"
	"rolekey/masterd/internal/required"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki"
	"rolekey/rpc"
)

const (
	day          = 24 * time.Hour
	redistribute = `{"OP_ID":"` + OpClusterRedist + `"}`
)

func (c *smallCluster) submit() int64 {
	return c.lab.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{json.RawMessage(redistribute)}, Summary: []string{"a job"}}).JobID
}

func TestOnlyUnfinishedJobIsCancelable(t *testing.T) {
	c := newSmallCluster(t)
	id := c.submit()
	if err := Cancelable(c.State(), id); err != nil {
		t.Error(err)
	}
	c.lab.Do(state.KindJobUpdate, CancelingUpdate(id))
	if got := c.State().Jobs[id].Status; got != state.JobCanceling {
		t.Errorf("the job is %s", got)
	}
	c.lab.Do(state.KindJobUpdate, state.JobUpdate{ID: id, Status: state.JobCanceled})
	for id, want := range map[int64]cluster.Code{id: cluster.CodeConflict, id + 1: cluster.CodeNotFound} {
		if err := Cancelable(c.State(), id); cluster.CodeOf(err) != want {
			t.Errorf("job %d: %v, want %s", id, err, want)
		}
	}
}

func TestOldJobsBeyondHundredAreArchivable(t *testing.T) {
	c := newSmallCluster(t)
	var ids []int64
	for i := range 101 {
		ids = append(ids, c.submit())
		c.lab.Do(state.KindJobUpdate, state.JobUpdate{ID: ids[i], Status: state.JobCanceled})
	}
	if early, late := Archivable(c.State(), c.Now()), Archivable(c.State(), c.Now().Add(31*day)); len(early) > 0 || !slices.Equal(late, ids[:1]) {
		t.Errorf("at once %v, after a month %v", early, late)
	}
}

func TestPassesDrainOnlyOnRequest(t *testing.T) {
	asks := json.RawMessage(`{"OP_ID":"` + OpClusterRedist + `","even_if_drained":true}`)
	if !PassesDrain([]json.RawMessage{asks}) || PassesDrain([]json.RawMessage{asks, json.RawMessage(redistribute)}) {
		t.Error("a job must pass only if each of its operations asks for that")
	}
}

// keyMakerFunc is a released Cluster, as far as AskKeys uses it.
type keyMakerFunc func(cluster.NodeID, rpc.KeyCreateRequest) (rpc.CandidateKeys, error)

func (f keyMakerFunc) KeyCreate(_ context.Context, node cluster.NodeID, r rpc.KeyCreateRequest) (rpc.CandidateKeys, error) {
	return f(node, r)
}

func TestAskKeysSendsKeyRequest(t *testing.T) {
	s := newSmallCluster(t).State()
	s.Lock.On, s.Lock.Generation = true, 7
	n, cert := s.Node(statetest.ID(2)), statetest.Cert(2, 1)
	request := KeyRequest(s, n, cert)
	if order := LockOrder(s); !order.On || order.Generation != 7 || !reflect.DeepEqual(request.Lock, &order) {
		t.Errorf("the order is %+v, and that of the request %+v", order, request.Lock)
	}
	refusal := errors.New("the disk is full")
	_, err := AskKeys(t.Context(), keyMakerFunc(func(node cluster.NodeID, r rpc.KeyCreateRequest) (rpc.CandidateKeys, error) {
		if node != n.UUID || r.Incarnation != n.Incarnation || !bytes.Equal(r.Certificate, cert) {
			t.Errorf("node %s gets %+v", node, r)
		}
		return rpc.CandidateKeys{}, refusal
	}), s, n, request)
	if !errors.Is(err, refusal) {
		t.Errorf("the node's error became %v", err)
	}
}

// unlockedNodes is a Cluster whose candidates all prove that their keys are unlocked.
type unlockedNodes struct{}

func (unlockedNodes) Alive(context.Context, cluster.NodeID) error { return nil }

func TestProvedFailsClosed(t *testing.T) {
	c := newSmallCluster(t)
	c.lab.Promote(2)
	s := c.State()
	n := s.Node(statetest.ID(2))
	if err := Proved(t.Context(), nil, s, n); err != nil {
		t.Errorf("without a lock: %v", err)
	}
	s.Lock.On = true
	if err := Proved(t.Context(), unlockedNodes{}, s, n); err != nil {
		t.Errorf("with a proof: %v", err)
	}
	if err := Proved(t.Context(), nil, s, n); !errors.Is(err, required.ErrMissing) {
		t.Errorf("with a cluster that cannot ask: %v", err)
	}
}

func TestRemainsNamesTheCause(t *testing.T) {
	if err := Remains("node2", rpc.KeyDestroyReply{}, nil); err != nil {
		t.Error(err)
	}
	if err := Remains("node2", rpc.KeyDestroyReply{}, context.Canceled); !errors.Is(err, context.Canceled) {
		t.Errorf("without an answer: %v", err)
	}
	if err := Remains("node2", rpc.KeyDestroyReply{Problems: []string{"read-only"}}, nil); err == nil || !strings.Contains(err.Error(), "read-only") {
		t.Errorf("with a problem: %v", err)
	}
}

func TestNewSharedKeyIsNew(t *testing.T) {
	one, err1 := NewSharedKey(cluster.DefaultSSHKey)
	two, err2 := NewSharedKey(cluster.DefaultSSHKey)
	if err := errors.Join(err1, err2); err != nil || reflect.DeepEqual(one.Public, two.Public) {
		t.Errorf("the public keys are %v and %v: %v", one.Public, two.Public, err)
	}
}

func TestCertsDueOnlyOnReachableNodes(t *testing.T) {
	c := newSmallCluster(t)
	s := c.State()
	s.Node(statetest.ID(2)).RenewBefore = c.Now()
	for _, reachable := range []bool{true, false} {
		if got := CertsDue(s, c.Now(), func(cluster.NodeID) bool { return reachable }, false); got != reachable {
			t.Errorf("reachable %t: due %t", reachable, got)
		}
	}
}

func TestCADueLateInItsLife(t *testing.T) {
	ca, err := pki.NewCA(statetest.ID(9), "lab.test", statetest.Epoch)
	if err != nil {
		t.Fatal(err)
	}
	s := state.New()
	s.CA.Cert = ca.Cert.Raw
	if CADue(s, statetest.Epoch.Add(day)) || !CADue(s, ca.Cert.NotAfter.Add(-day)) {
		t.Error("the authority must be due on its last day, and not on its first")
	}
}

func TestSpreadIsConvertedWhole(t *testing.T) {
	released := Spread{
		Done: 1, All: 2, Unreachable: []state.Unreachable{{Node: "a"}}, Unsaved: []string{"b"}, Problems: []string{"c"}, Notes: []string{"d"},
		NotAskingNodes: []cluster.Name{"e"}, PeopleUntil: map[string]time.Time{"f": {}}, Faults: map[cluster.Name]fault.List{"g": nil},
	}
	converted, _ := convertSpread(released, nil)
	for field, want := range reflect.ValueOf(released).Fields() {
		if got := reflect.ValueOf(converted).FieldByName(field.Name); got.IsValid() && !reflect.DeepEqual(got.Interface(), want.Interface()) {
			t.Errorf("%s is %v, want %v", field.Name, got, want)
		}
	}
}
