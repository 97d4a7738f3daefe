package ops

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func TestGanetiInAudit(t *testing.T) {
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	l.Do(state.KindParamsChange, statetest.GanetiParams(cluster.GanetiFull))
	report := func(text string) any {
		return state.GanetiReportChange{Findings: []state.GanetiFinding{{Code: "EGANETIKEY", Text: text}}}
	}
	for _, c := range []struct {
		kind string
		body any
		want string // "": no line
	}{
		{state.KindGaneti, state.GanetiChange{Mode: cluster.GanetiFull, UUID: statetest.GanetiUUID}, statetest.GanetiUUID + "|map[]|map[mode:full]"},
		{state.KindGanetiRoles, statetest.GanetiRoles(3, []int{1}), "serial 3|map[]|map[node1.lab.test:candidate]"},
		{state.KindGanetiReport, report("at noon"), "|map[]|map[findings:1]"},
		{state.KindGanetiReport, report("at five past"), ""},
		{state.KindGanetiReport, state.GanetiReportChange{}, "|map[]|map[findings:0]"},
		{state.KindGaneti, state.GanetiChange{}, statetest.GanetiUUID + "|map[mode:full]|map[]"},
	} {
		before := l.S
		l.Do(c.kind, c.body)
		got := ""
		for _, e := range (Commit{Before: before, After: l.S, Kind: c.kind, Body: c.body}).BuildEvents() {
			got += fmt.Sprintf("%s|%v|%v", e.Target, e.Before, e.After)
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", c.kind, got, c.want)
		}
	}
}

func TestSyncCancelsItsOwnPromotion(t *testing.T) {
	s := &state.State{Jobs: map[int64]*state.Job{1: {
		Actor: state.GanetiSyncActor, Status: state.JobQueued, Ops: []json.RawMessage{[]byte(`{"OP_ID":"OP_NODE_SET_PARAMS","master_candidate":true,"rapi":true}`)},
	}}}
	if err := errors.Join(JobCancel.CheckState(s, 1, true), JobCancel.CheckSync(s, 1)); err != nil || !JobCancel.ForGanetiSync {
		t.Error(err)
	}
}
