package verify

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

func TestEnrollments(t *testing.T) {
	for _, c := range []struct {
		state                  rpc.TPMState
		severity, text, remedy string
	}{
		{rpc.TPMState{Status: rpc.TPMStale, Problem: "refused\n\033[2J"}, "ERROR", "stays locked after the next reboot: refused", "on node2.lab.test: gnt-cluster unlock --enroll-tpm"},
		{rpc.TPMState{Status: rpc.TPMNoHelper, Problem: "no socket"}, "ERROR", "no socket", "systemctl restart rolekey-tpm.socket"},
		{rpc.TPMState{Status: rpc.TPMUnknown}, "WARNING", "unknown whether a TPM unlocks it", "verify again"},
		{rpc.TPMState{Status: "of a later release"}, "WARNING", "unknown whether a TPM unlocks it", "verify again"},
	} {
		f := lockedField(t)
		f.tpm = map[cluster.NodeID]rpc.TPMState{statetest.ID(1): {Status: rpc.TPMUnlocks}, statetest.ID(2): c.state}
		f.wantOne(c.text, c.remedy, RepairNone)
		all := strings.Join(f.lines, " ")
		if f.report.Findings[0].Row.Level != c.severity || !strings.Contains(all, "with their TPM: node1.lab.test.") || strings.ContainsAny(all, "\n\033") {
			t.Errorf("%+v: %q", c.state, f.lines)
		}
	}
}
