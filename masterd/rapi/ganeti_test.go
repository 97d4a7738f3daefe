package rapi_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

const fullAdoption = `{"mode":"full","uuid":"` + statetest.GanetiUUID + `"}`

// newAdoptedBench returns a cluster of three nodes, of which Ganeti's candidates are 1 and 2.
func newAdoptedBench(t *testing.T) *bench {
	b := newBench(t, 3)
	b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	b.Do(state.KindParamsChange, statetest.GanetiParams(cluster.GanetiFull))
	b.want("PUT", "/2/ganeti", fullAdoption, new(any))
	b.want("PUT", "/2/ganeti/roles", formatRoles(t, 5, []int{1, 2}, 3), new(any))
	return b
}

func formatRoles(t *testing.T, serial int64, candidates []int, regular ...int) string {
	return body(t, wire.GanetiRoles(statetest.GanetiRoles(serial, candidates, regular...)))
}

func (b *bench) askAsSync(verb, path, body string, status int) string {
	b.t.Helper()
	got := b.ask(verb, path, body, wire.GanetiSyncHeader, "1")
	if got.status != status {
		b.t.Errorf("%s %s %.80s as sync: status %d, want %d: %s", verb, path, body, got.status, status, got.text)
	}
	return got.text
}

func (b *bench) readGaneti() (g wire.Ganeti) {
	b.want("GET", "/2/ganeti", "", &g)
	return g
}

func TestGanetiIsAdoptedAndReleased(t *testing.T) {
	b := newAdoptedBench(t)
	var info wire.Info
	b.want("GET", "/2/info", "", &info)
	g := b.readGaneti()
	if info.Rolekey.Ganeti != cluster.GanetiFull || g.Serial != 5 || len(g.Nodes) != 3 || g.Nodes[2] != (wire.GanetiNode{Name: statetest.Name(3), Role: cluster.GanetiRegular}) {
		t.Errorf("mode %q, record %+v", info.Rolekey.Ganeti, g)
	}
	b.refuse("PUT", "/2/ganeti", `{"mode":"full","uuid":"another"}`, http.StatusConflict)
	b.refuse("PUT", "/2/ganeti", `{}`, http.StatusBadRequest)
	b.refuse("PUT", "/2/ganeti/roles", formatRoles(t, 4, []int{1}), http.StatusConflict)
	for range 2 {
		b.want("DELETE", "/2/ganeti", "", new(any))
	}
	if g := b.readGaneti(); g.Mode != "" || len(g.Nodes) > 0 {
		t.Errorf("after the release: %+v", g)
	}
	b.askAsSync("GET", "/2/info", "", http.StatusConflict)
}

func TestSyncMayOnlyWhatItNeeds(t *testing.T) {
	b := newAdoptedBench(t)
	allowed := []string{"PUT /2/ganeti/roles", "PUT /2/ganeti/report", "POST /2/failover", "POST /2/nodes/{node}/modify", "PUT /2/nodes/{node}/role"}
	fill := strings.NewReplacer("{name}", "x", "{kind:secret|file}", "secret", "{node}", "node2", "{job:[0-9]{1,18}}", "1", "{id}", "x", "{grant}", "x")
	b.want("POST", "/2/verify", "", new(any)) // job 1 is not sync's to cancel
	before := b.state()
	for _, r := range rapi.Routes(b.Backend) {
		if reads := r.Op.ID == "" && r.Needs != cluster.PermissionAdmin; !reads && !slices.Contains(allowed, r.Verb+" "+r.Path) {
			b.askAsSync(r.Verb, fill.Replace(r.Path), "", http.StatusForbidden)
		}
	}
	for _, members := range []string{`"offline":true`, `"drained":false`, `"master_capable":true`, `"vm_capable":true`, `"auto_promote":true`, `"force":true`, `"addresses":["192.0.2.1"]`} {
		b.askAsSync("POST", "/2/nodes/node2/modify", `{"master_candidate":true,`+members+`}`, http.StatusForbidden)
	}
	b.askAsSync("PUT", "/2/nodes/node2/role", `"regular"`, http.StatusForbidden)
	b.askAsSync("POST", "/2/nodes/node3/modify?ignore-hooks=1", `{"master_candidate":false}`, http.StatusForbidden)
	b.askAsSync("POST", "/2/failover", `{"to":"node3"}`, http.StatusConflict)
	if b.state() != before {
		t.Error("a refused request has changed the state")
	}
}

func TestSyncCountsAsRAPI(t *testing.T) {
	b := newAdoptedBench(t)
	b.askAsSync("GET", "/2/nodes", "", http.StatusOK)
	b.askAsSync("POST", "/2/nodes/node2/modify", `{"master_candidate":true}`, http.StatusOK)
	if j := b.state().Jobs[b.state().NextJob-1]; !opcode.ParseOptions(j.Ops[0]).RAPI {
		t.Errorf("job of %q: %s", j.Actor, j.Ops[0])
	}
}

func TestSyncHeaderMeansNothingOverTheNetwork(t *testing.T) {
	b := newAdoptedBench(t)
	admin := func(r *http.Request) (rapi.Caller, error) {
		r.Header.Set(wire.GanetiSyncHeader, "1")
		return rapi.Caller{Actor: state.FormatUserActor("amy"), Permission: cluster.PermissionAdmin}, nil
	}
	r := &remote{bench: b, h: rapi.NewRemote(b.Backend, b.Now, admin, func(audit.Event) {})}
	for path, text := range map[string]string{"/2/ganeti": fullAdoption, "/2/ganeti/roles": formatRoles(t, 6, []int{1}), "/2/ganeti/report": `{}`} {
		if w := r.call("PUT", path, text, "", ""); w.Code != http.StatusForbidden {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
}

func TestRemovalFromGanetiIsFollowedByAJob(t *testing.T) {
	b := newAdoptedBench(t)
	b.want("PUT", "/2/grants", body(t, wire.GrantsPut{Text: "[grant.token]\nto = [\"all\"]\nsecret = \"token\"\n"}), new(any))
	if text := b.askAsSync("PUT", "/2/ganeti/roles", formatRoles(t, 6, []int{1}, 2, 3), http.StatusOK); !strings.Contains(text, `"job":0`) {
		t.Errorf("without a removal: %s", text)
	}
	id := b.state().NextJob
	text := b.askAsSync("PUT", "/2/ganeti/roles", formatRoles(t, 7, []int{1}, 2), http.StatusOK)
	if j := b.state().Jobs[id]; j == nil || opcode.ID(j.Ops[0]) != opcode.ClusterGrants || !strings.Contains(text, body(t, wire.GanetiRolesStored{Job: id, Warnings: []string{}})) {
		t.Errorf("answer %s, job %+v", text, j)
	}
}

func TestGanetiReportIsBoundedAndEscaped(t *testing.T) {
	b := newAdoptedBench(t)
	long := strings.Repeat("<", 1000)
	findings := slices.Repeat([]wire.GanetiFinding{{Code: wire.GanetiCertsStale, Warning: true, Text: long, Remedy: long[:state.MaxGanetiRemedy]}}, 101)
	findings = append(findings, wire.GanetiFinding{Code: wire.GanetiKeyAuthorized, Node: statetest.Name(2), Text: "a\x1b[2J\nb", Remedy: long})
	b.askAsSync("PUT", "/2/ganeti/report", body(t, wire.GanetiReport{Findings: findings}), http.StatusOK)
	got := b.readGaneti().Report
	first, last := got.Findings[0], got.Findings[len(got.Findings)-1]
	if got.Time.IsZero() || len(got.Findings) != state.MaxGanetiFindings || last.Text != "3 more findings are not stored" || !last.Warning {
		t.Errorf("%d findings of %s, the last one %+v", len(got.Findings), got.Time, last)
	}
	if first.Code != wire.GanetiKeyAuthorized || strings.ContainsAny(first.Text, "\x1b\n") || !strings.Contains(first.Remedy, "ganeti status") {
		t.Errorf("the error is stored as %+v", first)
	}
	b.askAsSync("PUT", "/2/ganeti/report", `{"findings":[{"code":"ENODERPC","text":"x"}]}`, http.StatusBadRequest)
}

func TestRemoteUsersCannotCancelSyncDemotions(t *testing.T) {
	s := &state.State{Jobs: map[int64]*state.Job{1: {
		Actor: state.GanetiSyncActor, Status: state.JobQueued, Ops: []json.RawMessage{[]byte(`{"OP_ID":"OP_NODE_SET_PARAMS","master_candidate":false,"rapi":true}`)},
	}}}
	if remote, root := ops.JobCancel.CheckState(s, 1, true), ops.JobCancel.CheckState(s, 1, false); cluster.CodeOf(remote) != cluster.CodeForbidden || root != nil {
		t.Errorf("a remote user: %v; root: %v", remote, root)
	}
}
