package textform

import (
	"strings"
	"testing"

	"rolekey/internal/finding/fault"
)

func TestProblemsOfAnAcknowledgement(t *testing.T) {
	for code, want := range map[fault.Code]string{
		fault.NotApplied: "apply: x", fault.Unfinished: "apply: not finished yet", fault.MapUnsaved: "current: x", fault.ChainUnsaved: "chain: x",
		fault.RosterUnsaved: "roster: x", fault.NotDerived: "derive: x", fault.SSHDRefuses: "sshd: x", fault.SSHDSetup: "x",
		fault.SSHDTrial: "authorized_keys stays in use until noded has tested that sshd asks it",
	} {
		faults := fault.MakeList(code, "x")
		if got := FormatAckProblems(faults)[0]; got != want || ParseAckProblem(want).Code != code || faults.WeakensMap() != strings.HasPrefix(got, "apply") {
			t.Errorf("%s is written as %q, and read as %s", code, got, ParseAckProblem(want).Code)
		}
	}
	if got := FormatAckProblems(fault.MakeList("new", "x"))[0]; got != "apply: x" {
		t.Errorf("an older master takes %q for a success", got)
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
		if got := ParseBlockProblem(text); got != want || FormatBlockProblems(fault.List{want})[0] != text {
			t.Errorf("%q: %#v", text, got)
		}
	}
	if ParseModeProblem("/x is a symbolic link").Code != fault.SymbolicLink || ParseModeProblem("/x has mode 0644").Code != fault.WrongMode {
		t.Error("links and modes are confused")
	}
}

func TestErrorsOfALogin(t *testing.T) {
	for text, want := range map[string]fault.Code{
		"connect: refused": fault.Unreachable, "its host key X is not in the roster": fault.UnknownHostKey,
		"ssh: unable to authenticate": fault.LoginRefused, "ssh: handshake failed: EOF": fault.LoginRefused,
		`no command runs: "host key"`: fault.NoCommand, "sshd answers too slowly": fault.TooSlow, "sshd blocks this client": fault.Blocked,
	} {
		if got := ParseLoginError(text); got != want {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}
