package rolesync

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
)

func (w *world) expectIgnoredDemotions(want int) {
	w.t.Helper()
	var got struct{ Remaining remaining.List }
	w.callAsRoot(http.MethodGet, "/2/remaining", nil, &got)
	if len(got.Remaining)-len(got.Remaining.OmitReason(remaining.DemotionIgnored)) != want {
		w.t.Errorf("want %d ignored demotions: %v", want, got.Remaining)
	}
}

func TestRootAcceptsOlderConfiguration(t *testing.T) {
	runWorld(t, 4, func(t *testing.T, w *world) {
		w.cfg.Serial = 20
		w.setCandidates(1, 3, 4)
		w.syncCleanly()
		w.Settle()
		former, _ := w.ReadConfig(t.Context())
		w.cfg.Master, w.cfg.Serial = w.Node(3).Name, 10 // it has missed the demotion of node2
		w.setCandidates(2, 3, 4)
		w.others = []cluster.Name{"other", "other"} // too few nodes confirm its master
		for _, hook := range []bool{true, false} {
			if r, err := w.runPass(hook); err != nil || r.Ignored == "" {
				t.Fatalf("%+v, %v", r, err)
			}
		}
		kept := wire.GanetiFinding{Code: wire.GanetiDemotionIgnored, Node: w.Node(1).Name, Text: "keeps its access"}
		w.callAsRoot(http.MethodPut, "/2/ganeti/report", wire.GanetiReport{Findings: []wire.GanetiFinding{kept}}, nil)
		w.expectIgnoredDemotions(1)

		accept := Pass{Machine: w, Self: w.cfg.Master, AcceptOlder: true}
		if _, _, err := accept.Run(t.Context()); cluster.CodeOf(err) != cluster.CodeConflict {
			t.Fatalf("with half of the nodes: %v", err)
		}
		w.others = nil
		if p, err := accept.Preview(t.Context()); err != nil || !p.TakesRoles() || len(p.Blocked) != 1 {
			t.Fatalf("%+v, %v", p, err)
		}
		w.expectCandidates(1, 3, 4)
		for _, first := range []bool{true, false} {
			_, r, err := accept.Run(t.Context())
			if err != nil || r.AcceptedOlder != first {
				t.Fatalf("%+v, %v", r, err)
			}
			w.expectOpen(r, false, "rolekey node promote node2")
			w.expectCandidates(3, 4)
			w.Settle()
		}
		w.expectIgnoredDemotions(0)

		w.setCandidates(1, 2, 3, 4)
		w.runHook()
		w.Settle()
		w.expectCandidates(1, 3, 4)
		w.cfg, w.others = former, slices.Repeat([]cluster.Name{w.cfg.Master}, 3)
		if r, err := w.runPass(false); err != nil || r.Stored || r.Ignored == "" {
			t.Errorf("the former master is back: %+v, %v", r, err)
		}
	})
}

func TestDrainAndReaddNameTasks(t *testing.T) {
	runWorld(t, 4, func(t *testing.T, w *world) {
		expect := func(tasks []string, want string) {
			t.Helper()
			if got := strings.Join(tasks, "|"); !strings.Contains(got, want) || strings.Contains(got, "gnt-") || want == "" && got != "" {
				t.Errorf("want %q: %s", want, got)
			}
		}
		const text = "[authority.web]\nrenew = \"manual\"\n[grant.web]\nto = [\"role:candidate\"]\ncertificate = \"web\"\n"
		w.callAsRoot(http.MethodPut, "/2/grants", map[string]string{"text": text}, new(wire.GrantsPlan))
		w.Settle()
		w.setCandidates(1, 2, 3, 4)
		expect(w.runHook().Tasks, "rolekey cluster grants confirm node4")
		w.setCandidates(1, 2, 3)
		expect(w.runHook().Tasks, "--step")
		expect(w.runHook().Tasks, "")

		n := &w.cfg.Nodes[3]
		expectOfNode := func(want string) {
			t.Helper()
			v, _, err := w.ObserveHere(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			expect(ListNodeTasks(w.cfg, v, n.Name), want)
		}
		expectOfNode("")
		n.Offline = true
		expectOfNode("rolekey node modify --offline=yes node4")
		w.runRootJob(http.MethodPost, "/2/nodes/"+string(n.Name)+"/modify", wire.NodeModify{Offline: new(true)})
		expectOfNode("")
		n.Offline = false
		expectOfNode("rolekey node modify --offline=no node4")
		n.Candidate = true
		expectOfNode("as root: rolekey node modify --offline=no node4")
	})
}
