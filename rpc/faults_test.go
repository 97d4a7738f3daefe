package rpc

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"rolekey/internal/report/fault"
)

func TestAnswerIsNeverJudgedByItsText(t *testing.T) {
	many := strings.Repeat(`{"code":"sshd-refuses","text":"`+strings.Repeat("x", 2000)+`"},`, 100)
	for _, c := range []struct {
		members string
		want    bool
	}{
		{``, false},
		{`"problems":null`, false},
		{`"problems":null,"enforced":null`, false},
		{`"problems":null,"enforced":false`, false},
		{`"problems":["apply: x"],"enforced":true,"faults":[{"code":"map-unsaved","text":"apply: x"}]`, true},
		{`"enforced":true,"faults":[{"code":"not-applied"}]`, false},
		{`"enforced":true,"faults":[` + many + `{"code":"of-a-later-release"}]`, false},
	} {
		var ack MapAck
		if err := json.Unmarshal([]byte("{"+c.members+"}"), &ack); err != nil || ack.EnforcesMap() != c.want {
			t.Errorf("%.100s: enforced: %t, %v", c.members, ack.EnforcesMap(), err)
		}
		if len(ack.Faults) > 64 || len(ack.Faults) > 0 && len(ack.Faults[0].Text) > 1500 {
			t.Errorf("%.100s: the faults are not bounded", c.members)
		}
	}
}

func TestForgottenMemberMeansNotEnforced(t *testing.T) {
	text, err := json.Marshal(MapAck{Durable: true})
	var ack MapAck
	if err = errors.Join(err, json.Unmarshal(text, &ack)); err != nil || !ack.Durable || ack.EnforcesMap() {
		t.Errorf("%s: %+v, %v", text, ack, err)
	}
}

func TestCodesWinAgainstTexts(t *testing.T) {
	for code, want := range map[fault.Code]fault.Code{"": fault.Unreachable, fault.Blocked: fault.Blocked, "other": fault.Unreachable} {
		if got := (SSHProbeResult{Error: "its host key", Fault: code}).ClassifyError(); got != want {
			t.Errorf("code %q gives %q, want %q", code, got, want)
		}
	}
	var s NodeState
	s.AddBlockFaults(fault.Fault{Code: fault.KeyFile, Text: "/MaxSessions", KeyType: "rsa; reboot"})
	if f := s.ListBlockFaults()[0]; f.Code != fault.KeyFile || f.FormatKeyChange() != "" || s.BlockProblems[0] != f.Text {
		t.Errorf("%#v, %q", f, s.BlockProblems)
	}
}
