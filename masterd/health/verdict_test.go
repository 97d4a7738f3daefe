package health

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// world is a healthy cluster of three nodes.
type world struct{ Facts }

func newWorld(t *testing.T) *world {
	lab := statetest.New(t)
	lab.Add(2)
	lab.Add(3)
	lab.S.Jobs = map[int64]*state.Job{}
	w := &world{Facts{State: lab.S, Now: lab.Now.Add(time.Hour), Master: statetest.Name(1), Leads: true, Contacts: map[cluster.NodeID]Contact{}}}
	for id := range lab.S.Nodes {
		w.Contacts[id] = Contact{Version: lab.S.Head().Version, Fresh: true, Masterd: MasterdWorks}
	}
	return w
}

func (w *world) addJob(op string, ok bool, found ...finding.Finding) {
	id := int64(len(w.State.Jobs) + 1)
	w.State.Jobs[id] = &state.Job{
		ID: id, Status: state.JobSuccess, Ops: []json.RawMessage{[]byte(op)}, OpResult: []json.RawMessage{fmt.Append(nil, ok)}, Findings: found, FindingsFinal: true,
	}
}

func (w *world) addVerify(ok bool, found ...finding.Finding) {
	w.addJob(`{"OP_ID":"OP_CLUSTER_VERIFY"}`, ok, found...)
}

func TestVerdict(t *testing.T) {
	warning := finding.Finding{Code: "ENODETIME", Severity: finding.Warning, Subjects: finding.AboutNode("old", ""), Text: "is late"}
	silent := finding.Finding{Code: "unreachable", Severity: finding.Error, Subjects: finding.AboutNode(statetest.Name(3), ""), Text: "is silent"}
	refusing := finding.Finding{Code: "sshd-refuses", Severity: finding.Error, Subjects: silent.Subjects, Text: "refuses"}
	const failed = "there were errors, which may be resolved by now (last verify)"
	for name, c := range map[string]struct {
		edit  func(*world)
		level finding.Severity
		want  []string
	}{
		"a notice of verify":         {func(w *world) { w.addVerify(true, finding.Finding{Severity: finding.OK}) }, finding.OK, nil},
		"a warning of verify":        {func(w *world) { w.addVerify(true, warning) }, finding.Warning, []string{"old: is late (last verify)"}},
		"a past difference":          {func(w *world) { w.addVerify(false, finding.Finding{Code: "EGANETIROLE"}) }, finding.OK, nil},
		"a later verify":             {func(w *world) { w.addVerify(true, warning); w.addVerify(true) }, finding.OK, nil},
		"a failure without findings": {func(w *world) { w.addVerify(false) }, finding.Error, []string{failed}},
		"expired":                    {func(w *world) { w.addVerify(false, finding.Finding{Until: new(w.Now.Add(-time.Second))}) }, finding.OK, nil},
		"a verify that stored only its log": {func(w *world) {
			w.addVerify(false)
			w.State.Jobs[1].FindingsFinal, w.State.Jobs[1].Log = false, [][]state.LogEntry{{{Text: "  - ERROR: administrator bob: may still work"}}}
		}, finding.Error, []string{failed}},
		"mixed releases": {func(w *world) {
			for i, release := range []string{"0.5.0", "", "0.5.1"} {
				w.Contacts[statetest.ID(i+1)] = Contact{Version: w.State.Head().Version, Fresh: true, Masterd: MasterdWorks, Release: release}
			}
		}, finding.OK, []string{"node3.lab.test: runs another release than the master, which has 0.5.0"}},
		"the node is removed": {func(w *world) {
			w.addVerify(true, warning)
			w.addJob(`{"OP_ID":"OP_NODE_REMOVE","node_name":"old"}`, true)
		}, finding.OK, nil},
		"the node is back": {func(w *world) { w.addVerify(false, silent) }, finding.OK, nil},
		"the node is still silent": {func(w *world) {
			w.addVerify(false, silent)
			w.Contacts[statetest.ID(3)] = Contact{Failed: true}
		}, finding.Error, []string{"node3.lab.test: does not answer"}},
		"only verify knows of sshd": {func(w *world) { w.addVerify(false, refusing) }, finding.Error, []string{"node3.lab.test: refuses (last verify)"}},
		"both know of sshd": {func(w *world) {
			w.addVerify(false, refusing)
			w.Contacts[statetest.ID(3)] = Contact{Version: w.State.Head().Version, Fresh: true, Refusal: "no"}
		}, finding.Error, []string{"node3.lab.test: has an sshd that refuses keys of the cluster"}},
		"never heard":    {func(w *world) { delete(w.Contacts, statetest.ID(3)) }, finding.Unknown, []string{"node3.lab.test: is in an unknown state"}},
		"not the master": {func(w *world) { w.Leads, w.Contacts = false, nil }, finding.Unknown, nil},
		"automatic rotations": {func(w *world) {
			w.Rotations = []grants.Rotation{{Authority: "db", Since: w.Now}, {Authority: "web", Since: w.Now, Phase: grants.PhaseIssue}}
		}, finding.Busy, []string{"authorities db, web: the rotation continues automatically"}},
	} {
		w := newWorld(t)
		c.edit(w)
		v, _ := JudgeCluster(Assess(w.Facts))
		var got []string
		for _, f := range v.Findings {
			got = append(got, f.Summarize())
		}
		if v.Level != c.level || !slices.Equal(got, c.want) {
			t.Errorf("%s: %s %q, want %s %q", name, v.Level, got, c.level, c.want)
		}
		isMissed := name == "the node is back"
		if strings.Contains(v.Headline, "All is well") != (c.level == finding.OK && !isMissed) || strings.Contains(v.Headline, "missed node3") != isMissed {
			t.Errorf("%s: %s", name, v.Headline)
		}
	}
}

func TestReadersGetTheLevelWithoutPeople(t *testing.T) {
	w := newWorld(t)
	w.addVerify(true, finding.Finding{Severity: finding.Warning, Text: "a key of alice", People: []string{"alice"}})
	w.Contacts[statetest.ID(2)] = Contact{Version: w.State.Head().Version, Fresh: true, Denied: "alice"}
	w.Remaining = remaining.List{{Holder: remaining.Holder{Kind: remaining.Person, Name: "alice"}, Severity: remaining.Open, Detail: "alice", Remedy: "alice"}}
	whole, public := JudgeCluster(Assess(w.Facts))
	if text := fmt.Sprint(public, *public.Verify); strings.Contains(text, "alice") || public.Level != finding.Error || len(public.Findings) != 3 {
		t.Errorf("a reader gets %s", text)
	}
	for _, f := range whole.Findings {
		if !strings.Contains(fmt.Sprint(f), "alice") {
			t.Errorf("an administrator gets %+v", f)
		}
	}
}

// Programs read the verdict, so each finding has its own commands.
func TestFindingsKeepTheirRemedies(t *testing.T) {
	w := newWorld(t)
	cure := []finding.Remedy{finding.RunInCluster("a"), finding.RunInCluster("b")}
	w.addVerify(true, finding.Finding{Severity: finding.Warning, Text: "one", Remedies: cure}, finding.Finding{Severity: finding.Warning, Text: "two", Remedies: cure})
	v, _ := JudgeCluster(Assess(w.Facts))
	want := append(cure[:2:2], finding.RunInCluster("gnt-cluster verify").WithCondition("to check again"))
	if len(v.Findings) != 2 || !slices.Equal(v.Findings[1].Remedies, want) {
		t.Errorf("the findings are %+v", v.Findings)
	}
}

// A finding that names only some of its nodes outlasts the removal of those.
func TestFindingStaysForOmittedNodes(t *testing.T) {
	w := newWorld(t)
	w.addVerify(true, finding.Finding{Code: "ENODETIME", Severity: finding.Warning, Subjects: finding.AboutNode("old", ""), Omitted: 1})
	w.addJob(`{"OP_ID":"OP_NODE_REMOVE","node_name":"old"}`, true)
	if v, _ := JudgeCluster(Assess(w.Facts)); v.Level != finding.Warning || len(v.Findings.SelectCode("ENODETIME")) != 1 {
		t.Errorf("the level is %s, with the findings %+v", v.Level, v.Findings)
	}
}

func TestG4HeadlineClaimsOnlyWhatIsKnown(t *testing.T) {
	lasting := remaining.Entry{Reason: remaining.RemovedMachine, Severity: remaining.Listed}
	dated := lasting
	dated.Until = new(time.Now())

	for want, edit := range map[string]func(*world){
		"All is well":            func(w *world) { w.Remaining = remaining.List{dated} },
		"does not expire":        func(w *world) { w.Remaining = remaining.List{dated, lasting} },
		"not checked everywhere": func(w *world) { w.NotChecked = finding.List{remaining.DescribeUnchecked("an sshd", nil)} },
	} {
		w := newWorld(t)
		edit(w)
		if v, _ := JudgeCluster(Assess(w.Facts)); v.Level != finding.OK || !strings.Contains(v.Headline, want) {
			t.Errorf("got %q at the level %s, want %q at the level ok", v.Headline, v.Level, want)
		}
	}
}

func TestDeadNodePrecedesRemainingAccess(t *testing.T) {
	w := newWorld(t)
	w.Contacts[statetest.ID(3)] = Contact{Failed: true}
	h := Assess(w.Facts)
	h.Remaining = append(h.Remaining, remaining.Entry{Severity: remaining.Open})

	whole, public := JudgeCluster(h)
	for _, got := range []finding.List{whole.Findings, public.Findings} {
		if len(got) != 2 || got[0].Code != finding.Code(Unreachable) {
			t.Errorf("got %+v, want the dead node, and then the access", got)
		}
	}
}
