package runbooks

import (
	"strings"
	"testing"
)

// TestG3DeposedMasterGetsNothing: the master is switched off, the cluster is recovered on node2, and the
// deposed master boots again. It must get neither its access nor a new secret of the candidates until
// root runs the command that the status prints.
func TestG3DeposedMasterGetsNothing(t *testing.T) {
	w := withRecoveryKey(t, 2, 2)
	w.runShell("node1", "cp ~/recovery.age ~/age.key "+w.FindFile("node2", "root"))
	w.runShell("node1", `echo first | gnt-cluster secret set pw && echo first | gnt-cluster secret set common &&
		printf '[grant.pw]\nto = ["role:candidate"]\nsecret = "pw"\n[grant.common]\nto = ["all"]\nsecret = "common"\n' | gnt-cluster grants apply -`)
	w.WaitUntilIdle()
	w.switchOffMaster()

	said := []string{"Regular until you decide", "gnt-node promote NODE", "gets no new secret, file or certificate for them: pw"}
	w.wantOutput("node2", 0, "gnt-cluster recover --dry-run", said...)
	w.wantOutput("node2", 0, "gnt-cluster recover --recovery-key recovery.age --identity age.key --yes-do-it", said...)
	w.Check(w.Start(w.Ctx, "node1"))
	w.wantOutput("node2", 0, "gnt-cluster redist-conf")

	// When the second secret has arrived, node1 has also asked for the first.
	const read = `cat "$ROLEKEY_ROOT"/var/lib/rolekey/grants/`
	w.wantOutput("node2", 3, "echo second | gnt-cluster secret set pw", "withheld since the recovery")
	w.runShell("node2", "echo second | gnt-cluster secret set common || test $? = 3")
	w.wantOutput("node1", 0, read+"common/secret", "second")
	if got := strings.TrimSpace(w.runShell("node1", read+"pw/secret")); got != "first" {
		t.Errorf("the deposed master has the secret %q, want the one from before the recovery", got)
	}

	w.runShell("node2", "gnt-cluster verify --repair || true")
	if w.admitsFirstMaster("node2") {
		t.Error("the deposed master logs in to the new one")
	}

	const promote = "gnt-node promote node1.example"
	status := w.runShell("node2", "gnt-cluster status 2>&1 || true")
	for _, want := range []string{"was a master candidate before the recovery", "withheld grants: pw", promote, "gnt-node remove node1.example"} {
		if !strings.Contains(strings.Join(strings.Fields(status), " "), want) {
			t.Errorf("the status does not say %q:\n%s", want, status)
		}
	}

	w.runShell("node2", promote)
	if !w.admitsFirstMaster("node2") {
		t.Error("the promoted node cannot log in")
	}
	w.wantOutput("node1", 0, read+"pw/secret", "second")
}
