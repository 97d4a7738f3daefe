package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// wantStatus runs status as text and as JSON, and returns the text.
func (m *machine) wantStatus(code int, level finding.Severity, says string, options ...string) string {
	m.t.Helper()
	text := m.run(Cluster, append([]string{"status"}, options...)...)
	if text.code != code || !strings.Contains(text.out, says) {
		m.t.Errorf("exit code %d, want %d and %q in:\n%s%s", text.code, code, says, text.out, text.err)
	}
	var got struct {
		OK       bool
		Level    finding.Severity
		Findings finding.List
	}
	r := m.run(Cluster, append([]string{"status", "--json"}, options...)...)
	if err := json.Unmarshal([]byte(r.out), &got); err != nil || got.Findings == nil {
		m.t.Errorf("no list of findings (%v):\n%s", err, r.out)
	}
	if r.code != code || got.OK != (code == ExitOK) || got.Level != level {
		m.t.Errorf("exit code %d, want %d and the level %s:\n%s", r.code, code, level, r.out)
	}
	m.t.Log(text.out)
	return text.out
}

func TestClusterStatusOnTheMaster(t *testing.T) {
	m := master(t, 2)
	m.wantStatus(ExitPending, finding.Unknown, "does not know the state of all nodes")
	s, _ := m.b.State()
	first := rapi.NodeStatus{Node: statetest.ID(1), Version: s.Head().Version, Fresh: true, Reachable: true}
	second := first
	second.Node = statetest.ID(2)
	m.b.Confirm(first, second)
	text, ready, _ := strings.Cut(m.wantStatus(ExitOK, finding.OK, "2 of 2"), "Last backup:      unknown\n")
	if lines, _, hasNotices := strings.Cut(ready, "NOTICE: "); !hasNotices || strings.Count(lines, "\n") != 3 {
		t.Errorf("its readiness:\n%s", ready)
	}
	if !strings.HasPrefix(text, "All is well.") || strings.Count(text, "\n") > 10 {
		t.Errorf("a healthy cluster:\n%s", text)
	}
	second.Reachable, second.Problem = false, "dial tcp 192.0.2.2:1811: connect: connection refused"
	m.b.Confirm(first, second)
	m.wantStatus(ExitFailed, finding.Error, `1 problem needs attention.
ERROR: node2.lab.test: does not answer
  - connection refused
  If the machine runs, on node2.lab.test:
    systemctl restart rolekey-noded
`)
}

func TestClusterStatusWithoutTheMaster(t *testing.T) {
	for _, c := range []struct {
		refusal cluster.Code
		role    cluster.Role
		fresh   bool
		code    int
		level   finding.Severity
		says    string
	}{
		{cluster.CodeNotMaster, cluster.RoleCandidate, true, ExitNotMaster, finding.Unknown, "To ask the master, on node1:\n    gnt-cluster status\n"},
		{cluster.CodeNotMaster, cluster.RoleRegular, true, ExitNotMaster, finding.Unknown, "    gnt-cluster status\n  On your workstation:\n    gnt-cluster status --via node1\n"},
		{cluster.CodeNotMaster, cluster.RoleRegular, false, ExitNotMaster, finding.Error, "node2: does not trust its map"},
		{cluster.CodeNoQuorum, cluster.RoleCandidate, false, ExitNoQuorum, finding.Error, "No master"},
		{cluster.CodeLocked, cluster.RoleCandidate, true, ExitFailed, finding.Error, "\n    gnt-cluster unlock node2 --identity FILE\n"},
	} {
		m := master(t, 2)
		m.b.Fail(nil, cluster.Errorf(c.refusal, "refused"))
		m.serveNoded(rpc.LocalStatusReply{State: "member", Name: "node2", Master: "node1", Role: c.role.String(), Fresh: c.fresh})
		m.wantStatus(c.code, c.level, c.says)
	}
	newMachine(t).wantStatus(ExitNoCluster, finding.Unknown, "this machine is in no cluster")
}

func TestClusterStatusByWayOfANode(t *testing.T) {
	newSite(t).wantStatus(ExitPending, finding.Unknown, "Healthy nodes:", "--via=node1.lab.test")
}

func TestClocksArePrintedWithoutAMaster(t *testing.T) {
	m := master(t, 2)
	m.b.Fail(nil, cluster.Errorf(cluster.CodeNoQuorum, "refused"))
	mux := http.NewServeMux()
	rpc.HandleLocal(mux, http.MethodGet, rpc.LocalStatus, func(ctx context.Context, _ *struct{}) (any, error) {
		s := rpc.LocalStatusReply{State: "member", Role: cluster.RoleCandidate.String()}
		if rpc.LocalQuery(ctx, "clocks") != "" {
			s.Findings = clocks.ListFindings([]clocks.Reading{{Node: "node1"}, {Node: "node2", Offset: time.Hour}}, time.Minute, time.Now())
		}
		return s, nil
	})
	rapitest.ServeUnix(t, m.at.NodedSock(), mux)
	m.wantStatus(ExitNoQuorum, finding.Error, "node2 shows ")
	if r := m.run(Cluster, "verify"); r.code != ExitNoQuorum || !strings.Contains(r.err, "node2 shows ") {
		t.Errorf("%+v", r)
	}
}
