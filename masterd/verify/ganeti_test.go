package verify

import (
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func (f *field) storeRoles(candidates []int, regular ...int) {
	f.lab.Do(state.KindGanetiRoles, statetest.GanetiRoles(1, candidates, regular...))
}

func (f *field) storeReport(findings ...state.GanetiFinding) {
	f.lab.Do(state.KindGanetiReport, state.GanetiReportChange{Findings: findings})
}

func TestGanetiFindings(t *testing.T) {
	key := state.GanetiFinding{Code: "EGANETIKEY", Node: statetest.Name(4), Text: "a key\x1b[2J\n  - ERROR: forged", Remedy: "remove it"}
	role := state.GanetiFinding{Code: "EGANETIROLE", Node: statetest.Name(3), Text: "differs", Remedy: "sync"}
	for name, c := range map[string]struct {
		edit func(f *field)
		want string // the beginning of the only finding
	}{
		"clean":    {func(*field) {}, ""},
		"demoted":  {func(f *field) { f.storeRoles([]int{1, 2}, 3, 4, 5, 6); f.storeReport(role) }, "ERROR:EGANETIROLE:node:node3.lab.test:is a master candidate here"},
		"promoted": {func(f *field) { f.storeRoles([]int{1, 2, 3, 4}, 5, 6) }, "ERROR:EGANETIROLE:node:node4.lab.test:is a master candidate in Ganeti, but not here"},
		"held":     {func(f *field) { f.storeRoles([]int{1, 2, 3, 6}, 4, 5) }, "WARNING:EGANETIROLE:node:node6.lab.test:is a master candidate in Ganeti, but lost"},
		"removed":  {func(f *field) { f.storeRoles([]int{1, 2, 3}, 5, 6) }, "ERROR:EGANETIREMOVED:node:node4.lab.test:"},
		"new":      {func(f *field) { f.lab.Add(7) }, "WARNING:EGANETIROLE:node:node7.lab.test:is a member of this cluster, but no node"},
		"stored":   {func(f *field) { f.storeReport(key) }, "ERROR:EGANETIKEY:node:node4.lab.test:a key?[2J - ERROR: forged"},
		"ignored":  {func(f *field) { f.storeReport(key); f.opts = `{"error_codes":true,"ignore_errors":["EGANETIKEY"]}` }, "WARNING:EGANETIKEY:"},
		"old":      {func(f *field) { f.lab.Now = f.lab.Now.Add(15*time.Minute + time.Second) }, "ERROR:EGANETIUNKNOWN:cluster:None:the last report"},
		"missing":  {func(f *field) { f.lab.S.Ganeti.Report = state.GanetiReport{} }, "ERROR:EGANETIUNKNOWN:cluster:None:there is no report"},
		"unfinished": {func(f *field) {
			f.lab.Do(state.KindGaneti, state.GanetiChange{Mode: cluster.GanetiPeopleOnly, UUID: statetest.GanetiUUID})
		}, "ERROR:EGANETISETUP:cluster:None:--ssh-reach=candidates"},
	} {
		f := newField(t)
		f.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
		f.lab.Do(state.KindParamsChange, statetest.GanetiParams(cluster.GanetiFull))
		f.lab.Do(state.KindGaneti, state.GanetiChange{Mode: cluster.GanetiFull, UUID: statetest.GanetiUUID})
		f.storeRoles([]int{1, 2, 3}, 4, 5, 6)
		f.storeReport()
		c.edit(f)
		f.publish()
		_, lines := f.run()
		got := slices.DeleteFunc(lines, func(line string) bool { return !strings.Contains(line, ":EGANETI") })
		if len(got) != min(len(c.want), 1) || len(got) > 0 && !strings.HasPrefix(got[0], "  - "+c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
