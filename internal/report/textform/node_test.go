package textform

import (
	"strings"
	"testing"

	"rolekey/internal/report/fault"
)

func TestProblemsOfAnAcknowledgement(t *testing.T) {
	for code, want := range map[fault.Code]string{
		fault.NotApplied: "apply: x", fault.Unfinished: "apply: not finished yet", fault.MapUnsaved: "current: x", fault.ChainUnsaved: "chain: x",
		fault.RosterUnsaved: "roster: x", fault.NotDerived: "derive: x", fault.SSHDRefuses: "sshd: x", fault.SSHDSetup: "x",
		fault.SSHDTrial: "authorized_keys stays in use until noded has tested that sshd asks it",
	} {
		faults := fault.MakeList(code, "x")
		if got := FormatAckProblems(faults)[0]; got != want || faults.WeakensMap() != strings.HasPrefix(got, "apply") {
			t.Errorf("%s is written as %q, want %q", code, got, want)
		}
	}
	if got := FormatAckProblems(fault.MakeList("new", "x"))[0]; got != "apply: x" {
		t.Errorf("%q does not say that the map is not applied", got)
	}
}

func TestProblemsOfTheBlock(t *testing.T) {
	const remedy = "x. Remedy: gnt-cluster modify --ssh-key-type=rsa"
	for text, want := range map[string]fault.Fault{
		remedy:                          {Code: fault.LoginRefused, Text: "x", KeyType: "rsa"},
		remedy + " --ssh-key-bits=4096": {Code: fault.LoginRefused, Text: "x", KeyType: "rsa", KeyBits: 4096},
		remedy + "; reboot":             {Code: fault.LoginRefused, Text: remedy + "; reboot"},
		"MaxSessions 0":                 {Code: fault.NoCommand, Text: "MaxSessions 0"},
	} {
		if got := FormatBlockProblems(fault.List{want})[0]; got != text {
			t.Errorf("got %q, want %q", got, text)
		}
	}
}
