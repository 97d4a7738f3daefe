package rotation

import (
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/rpc"
)

// TestRecoveryReplacesNoManualAuthority: no node uses the CA, but clients outside the cluster may.
func TestRecoveryReplacesNoManualAuthority(t *testing.T) {
	l := newLab(t, grants.RenewManual)
	l.S.Grants.Held = cluster.DigestOf([]byte("newer revocations"))

	p := MakePlan(makeInput(l, func(r *rpc.GrantsReport) { *r = rpc.GrantsReport{} }))
	if got := summarizePlan(p); got != "root" {
		t.Errorf("the plan is %q, want it to wait for the administrator", got)
	}
}
