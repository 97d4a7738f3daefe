package redact

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

func TestHideInFindings(t *testing.T) {
	public := finding.Finding{Code: "c", Subjects: finding.AboutNode("bobcat", ""), Text: "does not answer"}
	list := finding.List{
		public,
		{People: []string{"gone"}, Text: "any words", Until: new(time.Now())},
		{Subjects: finding.About(finding.KindPerson, "other")},
		{Text: "it forgets to list gone"},
		{Subjects: finding.AboutNode("n", "a key of bob")},
		{Remedies: []finding.Remedy{finding.RunInCluster("gnt-cluster admin remove forgotten")}},
	}
	want := append(finding.List{public}, slices.Repeat(finding.List{{Text: Hidden}}, len(list)-1)...)
	if got := (Filter{names: map[string]bool{"bob": true}}).HideInFindings(list); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}

func TestHideFindingsOfJobs(t *testing.T) {
	for op, secrets := range map[string][]string{
		opcode.NodeSetParams: {"carol", "SHA256"},
		opcode.ClusterAdmin:  {"carol", "SHA256", "2031", "last-login", "other-line"},
	} {
		shown := Filter{}.HideInJob(&state.Job{
			Ops: []json.RawMessage{[]byte(`{"OP_ID":"` + op + `"}`)}, FindingsFinal: true,
			Log: [][]state.LogEntry{{{Text: " - INFO: any words about carol"}}},
			Findings: finding.List{
				{Code: "node-unconfirmed", Subjects: finding.AboutNode("a", "until 2031")},
				{Code: "other-line", Subjects: finding.AboutNode("b", "SHA256:x"), People: []string{"carol"}},
				{Code: "last-login", Advisory: true},
			},
		})
		for _, secret := range secrets {
			if text := string(encode(shown)); strings.Contains(text, secret) {
				t.Errorf("%s shows %s: %s", op, secret, text)
			}
		}
		if list, _ := shown.ListFindings(); !list.LeavesOpen() || len(list.ListNames(finding.KindNode)) != 2 {
			t.Errorf("%s hides where it is open: %+v", op, list)
		}
	}
}
