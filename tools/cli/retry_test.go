package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tools/client"
)

// losing returns a master whose daemon dies after it has executed the first change, and
// before it answers.
func losing(t *testing.T) (*machine, *atomic.Int32) {
	m := newMachine(t)
	m.b = rapitest.New(t, 2)
	m.ends(succeeds(`[]`))
	api, lost := rapi.New(m.b, m.b.Now), new(atomic.Int32)
	rapitest.ServeUnix(t, m.at.MasterdSock(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && lost.Add(1) == 1 {
			api.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		api.ServeHTTP(w, r)
	}))
	m.serveNoded(rpc.LocalStatusReply{State: "member", Role: "master", Name: "node1.lab.test", Master: "node1.lab.test"})
	return m, lost
}

// TestLostAnswer: if the answer with a job's number is lost, the command finds the job, and
// does not submit another one.
func TestLostAnswer(t *testing.T) {
	for _, args := range [][]string{{"modify", "-D", "yes", "node2"}, {"remove", "node2"}} {
		m, sent := losing(t)
		m.want(Node, args...)
		if s, _ := m.b.State(); len(s.Jobs) != 1 || sent.Load() != 2 {
			t.Errorf("%q: %d jobs of %d requests", args, len(s.Jobs), sent.Load())
		}
	}
}

// TestLostAnswerOfNoJob: the command does not repeat a request that creates no job, because
// that would make a second join token.
func TestLostAnswerOfNoJob(t *testing.T) {
	m, sent := losing(t)
	m.fail(ExitFailed, "the answer was lost, so the command may or may not have been carried out", Node, "add", "node7.lab.test")
	if sent.Load() != 1 {
		t.Errorf("%d requests", sent.Load())
	}
}

// TestDaemonThatStarts: commands wait while daemons start or a master is elected. They
// report permanent errors at once.
func TestDaemonThatStarts(t *testing.T) {
	client.UnavailableLimit, client.SilenceLimit = time.Hour, time.Hour
	defer func() { client.UnavailableLimit, client.SilenceLimit = 2*time.Second, 100*time.Millisecond }()
	m := newMachine(t)
	m.b = rapitest.New(t, 2)
	m.ends(succeeds(`[]`))
	m.serveNoded(rpc.LocalStatusReply{State: "member", Name: "node1.lab.test"}) // no role yet: it is starting
	starting := cluster.Errorf(cluster.CodeUnavailable, "this candidate is starting")
	m.b.Fail(starting, starting)
	time.AfterFunc(20*time.Millisecond, m.serveMasterd)
	time.AfterFunc(60*time.Millisecond, func() { m.b.Fail(nil, nil) })
	m.want(Node, "modify", "-D", "yes", "node2")

	m.fail(ExitFailed, "Job 99 not found", Job, "info", "99")
	m.b.Fail(nil, &cluster.Error{Code: cluster.CodeNotMaster, Node: "node2.lab.test"})
	m.fail(ExitNotMaster, "connect to node 'node2.lab.test'", Node, "modify", "-D", "yes", "node2")
	m.b.Fail(nil, cluster.Errorf(cluster.CodeNoQuorum, "no master"))
	m.fail(ExitNoQuorum, "no master", Node, "modify", "-D", "yes", "node2")
	newMachine(t).fail(ExitNoCluster, "not part of a cluster", Node, "list")

	bare := newMachine(t) // masterd there knows no cluster
	bare.b = rapitest.New(t, 1)
	bare.b.Fail(starting, starting)
	bare.serveMasterd()
	bare.serveNoded(rpc.LocalStatusReply{State: "none"})
	bare.fail(ExitNoCluster, "not part of a cluster", Node, "list")
}

// TestUnconfirmed: unconfirmed data is marked in JSON and on standard error, and the command
// has a special exit code.
func TestUnconfirmed(t *testing.T) {
	m := newMachine(t)
	m.b = rapitest.New(t, 2)
	api := rapi.New(m.b, m.b.Now)
	var locked []string
	rapitest.ServeUnix(t, m.at.MasterdSock(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(wire.UnconfirmedHeader) != "" {
			w.Header().Set(wire.UnconfirmedHeader, "90")
			w.Header()[wire.LockedHeader] = locked
		}
		api.ServeHTTP(w, r)
	}))
	r := m.run(Node, "list", "--json")
	var list []map[string]any
	if err := json.Unmarshal([]byte(r.out), &list); err != nil || len(list) != 2 || list[1]["unconfirmed_seconds"] != 90.0 || list[1]["name"] != "node2.lab.test" {
		t.Errorf("%v: %s", err, r.out)
	}
	if r.code != ExitNoQuorum || !strings.HasPrefix(r.err, "Not confirmed: this node last heard from the cluster 1m30s ago") {
		t.Errorf("%d: %s", r.code, r.err)
	}
	m.b.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{[]byte(`{"OP_ID":"OP_X"}`)}, Summary: []string{"X"}})
	if r := m.run(Job, "info", "1", "--json"); r.code != ExitNoQuorum || !strings.HasPrefix(r.out, "{\n  \"unconfirmed_seconds\": 90,\n  \"id\": 1,") {
		t.Errorf("%+v", r)
	}
	locked = []string{"node2.lab.test", "node3.lab.test"}
	if r := m.run(Node, "list"); r.code != ExitNoQuorum || !strings.Contains(r.err, "gnt-cluster unlock node2.lab.test node3.lab.test --identity FILE") {
		t.Errorf("%+v", r)
	}
	if r := m.run(Cluster, "version"); r.code != ExitOK {
		t.Errorf("%+v", r)
	}
}

// A command keeps waiting while the cluster has no master for a moment.
func TestWaitSurvivesAnElection(t *testing.T) {
	m := master(t, 2)
	submitted := make(chan struct{})
	m.b.OnSubmit = func(int64, map[string]any) {
		m.b.Fail(cluster.Errorf(cluster.CodeUnavailable, "not running"), nil)
		close(submitted)
	}
	done := make(chan result, 1)
	go func() { done <- m.run(Node, "modify", "-D", "yes", "node2") }()
	<-submitted
	u := succeeds(`[["drained","True"]]`)
	u.ID = 1
	m.b.Do(state.KindJobUpdate, u)
	m.b.Fail(nil, nil)
	if r := <-done; r.code != ExitOK || !strings.Contains(r.out, "drained -> True") {
		t.Errorf("%+v", r)
	}
}
