package leader

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/access"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// keylessNodes report no other access.
type keylessNodes struct{ Nodes }

func (keylessNodes) FetchAccess(context.Context, cluster.NodeID) (rpc.AccessReport, error) {
	return rpc.AccessReport{}, nil
}

// TestPollWaitsForRevocation: the job of a revocation asks the nodes itself, but one that hangs does not
// keep the list from being updated.
func TestPollWaitsForRevocation(t *testing.T) {
	for op, waits := range map[string]bool{
		`{"OP_ID":"OP_NODE_SET_PARAMS","node_name":"node2","master_candidate":false}`: true,
		`{"OP_ID":"OP_NODE_SET_PARAMS","node_name":"node2","master_candidate":true}`:  false,
	} {
		synctest.Test(t, func(t *testing.T) {
			lab := labOf(t, 1, 120)
			lab.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{json.RawMessage(op)}, Summary: []string{"x"}})
			l, n := newReign(t, lab).l, lab.S.Node(statetest.ID(2))
			l.cfg.Nodes = keylessNodes{l.cfg.Nodes}
			l.push.contacts.noteAnswer(n.UUID, rpc.MapAck{Enforced: true, Version: lab.S.Head().Version}, l.now(), 0)
			l.ListAccessReports() // a reader makes the node due
			hasAsked := func() bool {
				l.pollAccess(t.Context())
				return l.access.getAnswers(n).report != nil
			}
			if asked := hasAsked(); asked == waits {
				t.Errorf("%s: the node was asked at once: %t", op, asked)
			}
			if time.Sleep(slowLimit); waits && hasAsked() {
				t.Errorf("%s: the node was asked while the job may wait for slow nodes", op)
			}
			time.Sleep(revocationPause - slowLimit)
			if !hasAsked() {
				t.Errorf("%s: the node was not asked after %s", op, revocationPause)
			}
		})
	}
}

// failingReports fails each request for a report while err is set.
type failingReports struct {
	countedReports
	err error
}

func (f *failingReports) SearchAccess(ctx context.Context, node cluster.NodeID, _ rpc.AccessQuery) (rpc.AccessReport, error) {
	if f.err != nil {
		return rpc.AccessReport{}, f.err
	}
	return f.FetchAccess(ctx, node)
}

// TestFailedReportIsRetriedAtOnce: however many requests have succeeded before, the first retry of a
// failed one is pending work, and follows after the shortest pause.
func TestFailedReportIsRetriedAtOnce(t *testing.T) {
	for successes := 1; successes <= 10; successes++ {
		synctest.Test(t, func(t *testing.T) {
			lab := labOf(t, 1, 120)
			lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelPeople})
			lab.Do(state.KindAdmin, state.AdminChange{Name: "bob", Set: &state.Admin{Name: "bob", SSH: []cluster.SSHKey{statetest.SSHKey(1, "bob")}}})
			lab.Do(state.KindAdmin, state.AdminChange{Name: "bob"})

			l, n := newReign(t, lab).l, lab.S.Node(statetest.ID(2))
			reports := &failingReports{countedReports: countedReports{version: lab.S.Head().Version}}
			l.cfg.Nodes = reports
			l.push.contacts.noteAnswer(n.UUID, rpc.MapAck{Enforced: true, Durable: true, Version: reports.version}, l.now(), 0)
			ask := func() {
				l.askNodes(t.Context(), l.observeAccess(), map[cluster.NodeID]access.Questions{n.UUID: {Report: true, Search: rpc.AccessQuery{Again: true}}})
			}

			for range successes {
				ask()
			}
			reports.err = errors.New("connection refused")
			ask()
			reports.err = nil
			if work := l.listAccessWork(); len(work) != 1 {
				t.Errorf("after %d reports and a failure: got the pending work %v, want the retry", successes, work)
			}

			time.Sleep(minAccessPause)
			l.pollAccess(t.Context())
			if l.observeAccess().Nodes[n.UUID].MissedReport {
				t.Errorf("after %d reports and a failure: no new report after %s", successes, minAccessPause)
			}
		})
	}
}

// slowReports answers each request for a report after the caller has stopped waiting.
type slowReports struct{ countedReports }

func (s *slowReports) SearchAccess(ctx context.Context, node cluster.NodeID, _ rpc.AccessQuery) (rpc.AccessReport, error) {
	time.Sleep(2 * accessTimeout)
	return s.FetchAccess(ctx, node)
}

// TestLateReportKeepsPause: the pause between the requests to a slow node grows, although each of its
// reports is missing when the master stops waiting.
func TestLateReportKeepsPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 1, 120)
		l, n := newReign(t, lab).l, lab.S.Node(statetest.ID(2))
		reports := &slowReports{countedReports{version: lab.S.Head().Version}}
		l.cfg.Nodes = reports
		l.push.contacts.noteAnswer(n.UUID, rpc.MapAck{Enforced: true, Durable: true, Version: reports.version}, l.now(), 0)

		var previous time.Duration
		for request := 1; request <= 5; request++ {
			l.askNodes(t.Context(), l.observeAccess(), map[cluster.NodeID]access.Questions{n.UUID: {Report: true, Search: rpc.AccessQuery{Again: true}}})
			if l.access.getAnswers(n).stored == request {
				t.Fatalf("report %d was not late", request)
			}

			time.Sleep(2 * accessTimeout)
			a := l.access.getAnswers(n)
			if a.stored != request || a.pause <= previous {
				t.Errorf("request %d: got report %d and the pause %s, want its report and more than %s", request, a.stored, a.pause, previous)
			}
			previous = a.pause
		}
	})
}
