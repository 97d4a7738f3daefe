package check

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"rolekey/rpc"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/machines"
)

const initCluster = "rolekey cluster init c.example.com --no-recovery-key"

// run runs a command that may fail.
func run(t *testing.T, m *machines.Machine, command string, input ...string) lab.Result {
	t.Helper()
	r, err := m.Run(t.Context(), command, input...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// runCheck runs noded check, and compares its exit code with its result.
func runCheck(t *testing.T, m *machines.Machine) rpc.CheckReply {
	t.Helper()
	r := run(t, m, "noded check --json")
	var reply rpc.CheckReply
	if err := json.Unmarshal([]byte(r.Stdout), &reply); err != nil || reply.OK != (r.Code == 0) {
		t.Fatalf("noded check: %v, %+v", err, r)
	}
	return reply
}

// cure runs the remedies that noded check prints. One finding must be of the check and contain
// the text, and none may be left.
func cure(t *testing.T, m *machines.Machine, check rpc.CheckName, text string) {
	t.Helper()
	reply, printed := runCheck(t, m), run(t, m, "noded check").Stdout
	found, done := false, map[string]bool{}
	for _, f := range reply.Findings {
		found = found || f.Check == check && strings.Contains(f.Text, text)
		if command, _, _ := strings.Cut(f.Remedy, "  # "); !strings.Contains(printed, "\n    "+command+"\n") {
			t.Errorf("the remedy %q is not printed in\n%s", f.Remedy, printed)
		}
		if !done[f.Remedy] {
			done[f.Remedy] = true
			m.Must(t, "systemctl reset-failed; "+f.Remedy)
		}
	}
	if !found {
		t.Fatalf("%s does not find %q:\n%s", check, text, printed)
	}
	if after := runCheck(t, m); !after.OK {
		t.Fatalf("the remedies of\n%sleave %+v", printed, after)
	}
}

// holdPort has a unit of that name listen, until it is stopped. kind is Stream or Datagram.
func holdPort(t *testing.T, m *machines.Machine, unit, kind, address string) {
	t.Helper()
	option := map[string]string{"Datagram": "--datagram"}[kind]
	m.Must(t, fmt.Sprintf("systemd-run -q --collect -u %s systemd-socket-activate %s -l %s sleep infinity", unit, option, address))
	m.Await(t, fmt.Sprintf(`ss -Hltunp | grep "pid=$(systemctl show -P MainPID %s),"`, unit))
}

// restrict gives noded's unit a drop-in.
func restrict(t *testing.T, m *machines.Machine, settings string) {
	t.Helper()
	m.Write(t, "/etc/systemd/system/rolekey-noded.service.d/override.conf", "[Service]\n"+settings+"\n", 0o644)
	m.Must(t, "systemctl reset-failed; rm -f /etc/systemd/system/rolekey-noded.service.d/zz-*; systemctl daemon-reload; systemctl restart rolekey-noded")
}

func wantTexts(t *testing.T, what, got string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("%s: %q is missing in\n%s", what, text, got)
		}
	}
}
