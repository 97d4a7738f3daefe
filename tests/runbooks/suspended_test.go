package runbooks

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"filippo.io/age"

	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/lab"
)

// wantOutput waits until a command, run without a terminal, has this exit code and says all of the texts.
func (w *world) wantOutput(node string, code int, command string, texts ...string) {
	w.T.Helper()
	w.await(command, true, func() error {
		r, err := w.Exec(w.Ctx, node, "sh", "-c", `cd "$ROLEKEY_ROOT/root" && `+command+" 2>&1")
		for _, text := range texts {
			if !strings.Contains(r.Stdout, text) {
				err = errors.Join(err, fmt.Errorf("it does not say %q", text))
			}
		}
		if err != nil || r.Code != code {
			return errors.Join(err, fmt.Errorf("exit code %d:\n%s", r.Code, r.Stdout))
		}
		return nil
	})
}

// TestG4RecoveryOnTheMinoritySide: node3 is away while bob, a user and a grant are revoked. The
// cluster is then recovered there, while the others are away.
func TestG4RecoveryOnTheMinoritySide(t *testing.T) {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	w := up(t, lab.Config{Nodes: 4, CandidatePoolSize: 3, InitArgs: []string{"--recovery-recipient", id.Recipient().String()}})
	w.bringKeys("node1", "node3", id)
	alice, bob := w.hire("alice"), w.hire("bob")
	w.wantOutput("node1", 0, `echo secret-password | gnt-cluster rapi-user add old --permission admin --password-file -`)
	w.wantOutput("node1", 0, `echo first | gnt-cluster secret set pw && gnt-node add-tags node4 db &&
		printf '[grant.pw]\nto = ["tag:db"]\nsecret = "pw"\n' | gnt-cluster grants apply -`)
	w.Check(w.Stop(w.Ctx, "node3"))
	w.wantOutput("node1", 3, "gnt-cluster admin remove bob")
	w.wantOutput("node1", 0, "gnt-cluster rapi-user remove old")
	w.wantOutput("node1", 3, "echo second | gnt-cluster secret set pw")
	others := []string{"node1", "node2", "node4"}
	w.Check(w.Stop(w.Ctx, others...))
	w.Check(w.Start(w.Ctx, "node3"))

	w.wantOutput("node3", 0, "gnt-cluster recover --dry-run", "Newest map found", "Revocations may have been lost", "node4")
	w.wantOutput("node3", 0, "gnt-cluster recover --recovery-key recovery.age --identity age.key --yes-do-it", "Revocations may have been lost", "works again")
	w.wantOutput("node3", 1, "gnt-cluster verify", "revocations may have been lost")
	ofAlice, ofBob := w.openSession(alice, "node3"), w.openSession(bob, "node3")
	w.Check(w.Start(w.Ctx, others...))
	w.wantOutput("node3", 3, "gnt-cluster suspended", "person bob: ssh-key suspended", "person bob: recipient-key IN FORCE", "rapi-user old: password suspended", "grants suspended")
	w.wantOutput("node3", 0, "gnt-cluster redist-conf")
	if ofBob.isAlive() || !ofAlice.isAlive() {
		t.Error("the suspension must end bob's session, and only his")
	}
	w.opens(bob, false)
	w.opens(alice, true)
	w.wantOutput("node3", 0, "gnt-cluster admin list", "bob is suspended")
	w.wantOutput("node3", 0, "gnt-cluster rapi-user list", "old is suspended")
	w.wantOutput("node3", 1, "gnt-cluster grants status", "suspended")
	w.WantAgreement(agreement.Failure{Code: "returned-access"})
	w.wantOutput("node3", 13, "gnt-cluster grants confirm </dev/null", "overwrites the secret or file of grant pw")
	w.wantOutput("node3", 0, "gnt-node remove-tags --dry-run node4 db", "keeps the files of all its grants")
	w.wantOutput("node3", 13, `echo n | script -qec "stty cols 200; gnt-node remove node4" /dev/null`, "the files of its grants pw", "Declined")
	w.wantOutput("node4", 0, `cat "$ROLEKEY_ROOT/var/lib/rolekey/grants/pw/secret"`, "second")
	w.wantOutput("node3", 0, "gnt-cluster grants confirm --yes-do-it", "~pw")

	w.wantOutput("node3", 0, "gnt-cluster suspended confirm bob", "Confirmed ssh-key of person bob")
	w.wantOutput("node3", 0, "gnt-cluster rapi-user remove old")
	w.wantOutput("node3", 0, "gnt-cluster suspended")
	w.opens(bob, true)
}
