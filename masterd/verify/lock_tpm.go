package verify

import (
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/seal/tpm"
)

// checkEnrollment reports a candidate whose TPM would not unlock it after a reboot.
func (c *check) checkEnrollment(n *state.Node, s rpc.TPMState) {
	defer c.beginCheck(state.CheckTPM)()

	const stale = "Its TPM does not unlock it, so it stays locked after the next reboot"
	switch s.Status {
	case "", rpc.TPMUnlocks:
	case rpc.TPMStale:
		c.reportNode(n, wire.CodeNodeKey, "%s: %s", stale, s.Problem).setCause(stale, s.Problem).
			setRemedies(RepairNone,
				runOnNode(n.Name, "gnt-cluster unlock --enroll-tpm"),
				runOnNode(n.Name, "rm %s", tpm.CredentialPath(paths.Layout{})).WithCondition("or, to do without the TPM"))
	case rpc.TPMNoHelper:
		c.reportNode(n, wire.CodeNodeKey, "%s: %s", stale, s.Problem).setCause(stale, s.Problem).
			setRemedies(RepairNone, runOnNode(n.Name, "systemctl restart %s", tpm.SocketUnit))
	default:
		f := c.addFinding("WARNING", wire.CodeNodeKey, "node", string(n.Name), strings.TrimSuffix("it is unknown whether a TPM unlocks it: "+s.Problem, ": ")).
			setCause("it is unknown whether a TPM unlocks it", s.Problem)
		if s.Problem == "" {
			f.setRemedies(RepairNone, giveAdvice("its TPM has not answered in time: verify again"), adviseJournal(n.Name, "'rolekey-tpm@*'"))
		} else {
			f.setRemedies(RepairNone, adviseJournal(n.Name, "'rolekey-tpm@*'"),
				runOnNode(n.Name, "systemctl restart %s", tpm.SocketUnit).WithCondition("if the helper has not run"))
		}
	}
}

// reportEnrolled adds a notice that lists the candidates which unlock themselves with their TPM after a
// reboot. They would also do so for a thief who steals the whole machine.
func (c *check) reportEnrolled(replies map[cluster.NodeID]lockAnswer) {
	var names []string
	for _, n := range c.s.Candidates() {
		if replies[n.UUID].TPM.Status == rpc.TPMUnlocks {
			names = append(names, string(n.Name))
		}
	}
	if len(names) > 0 {
		c.reportNotice(fmt.Sprintf("these master candidates unlock themselves with their TPM: %s.", strings.Join(names, ", ")))
	}
}
