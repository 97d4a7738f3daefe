package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/suite"
)

// TestStatusKeepsWhatVerifyFound: a stray copy of a candidate's key stays in the status when the jobs
// are archived, after a dry run, after a verify that misses the node and under another master, until a verify finds that it is gone.
func TestStatusKeepsWhatVerifyFound(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	w.dismissLeftovers()
	holder, stray := w.FindNode("node2"), w.FindFile("node2", "/root/id.bak")
	key, err := os.ReadFile(holder.File("/var/lib/rolekey/ssh/id"))
	w.Check(err)
	w.Check(os.WriteFile(stray, key, 0o600))
	t.Cleanup(func() { os.Remove(stray) })

	const found = "has a copy of a candidate's private SSH key (last verify)"
	w.verify(1)
	w.admin(0, "gnt-job", "autoarchive", "all")
	if jobs := w.admin(0, "gnt-job", "list", "--no-headers").Stdout; strings.Contains(jobs, "VERIFY") {
		t.Errorf("archiving has left these jobs:\n%s", jobs)
	}
	w.expect(1, found, w.FindMaster(), "", "gnt-cluster", "status")
	w.Check(w.LoginWith(w.Ctx, stray, holder, w.FindNode("node5")))

	w.Check(w.Kill(w.Ctx, holder.Name, "noded"))
	w.verify(1)
	w.Check(w.Start(w.Ctx, holder.Name))
	w.awaitHealth(holder.Name, "ok")
	w.expect(1, found, w.FindMaster(), "", "gnt-cluster", "status")
	w.Check(w.LoginWith(w.Ctx, stray, holder, w.FindNode("node5")))

	w.Check(os.Remove(stray))
	w.admin(0, "gnt-cluster", "verify", "--repair", "--dry-run")
	w.admin(0, "gnt-cluster", "master-failover", "--to", w.pickOtherCandidate().Name)
	w.WaitUntilIdle()
	w.expect(1, found, w.FindMaster(), "", "gnt-cluster", "status")

	w.VerifyCluster()
	w.expect(0, "All is well", w.FindMaster(), "", "gnt-cluster", "status")
}

// TestMachinesPlainVerifyKeepsAnOpenSSHD: an sshd admits any key, but only from other machines. Only the
// command that the status prints ends that finding.
func TestMachinesPlainVerifyKeepsAnOpenSSHD(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	from, to := w.FindNode("node2"), w.FindNode("node3") // node2 has no key of the cluster
	w.script(to.Name, `printf '#!/bin/sh\necho "$@"\n' >/etc/ssh/any-key; chmod 755 /etc/ssh/any-key`)
	t.Cleanup(func() { w.script(to.Name, "rm /etc/ssh/any-key") })
	w.configure(to, "", "Match Address *,!127.0.0.0/8,!::1\nAuthorizedKeysCommand /etc/ssh/any-key %t %k\nAuthorizedKeysCommandUser root")
	w.script(from.Name, "ssh-keygen -q -t ed25519 -N '' -f /tmp/unknown")
	t.Cleanup(func() { w.script(from.Name, "rm /tmp/unknown*") })

	const found = "sshd lets root log in with a key that nobody authorized (last verify)"
	w.verify(1, "--failing-logins")
	w.wantVerify(0, "Not checked again")
	w.expect(1, found, w.FindMaster(), "", "gnt-cluster", "status")
	w.Check(w.LoginWith(w.Ctx, from.File("/tmp/unknown"), from, to))

	w.script(to.Name, "echo '#!/bin/sh' >/etc/ssh/any-key")
	w.Check(kit.ShutOut(w.LoginWith(w.Ctx, from.File("/tmp/unknown"), from, to)))
	w.wantVerify(0)
	w.expect(1, "gnt-cluster verify --failing-logins", w.FindMaster(), "", "gnt-cluster", "status")

	w.verify(0, "--failing-logins")
	if r, err := w.tryAdmin("gnt-cluster", "status"); err != nil || strings.Contains(r.Stdout, found) {
		t.Errorf("after the repair and its check: got the error %v, or the finding in:\n%s", err, r.Stdout)
	}
}

// TestVerifyRepeatsAFailedLogin: an sshd runs no command for one of three candidates. Every plain verify
// reports that once one has found it, although each picks another candidate.
func TestVerifyRepeatsAFailedLogin(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	w.dismissLeftovers()
	from, to := w.FindNode("node2"), w.FindNode("node5")

	// The setting is the same for all clients, so only a login shows which of them it affects.
	fault := to.File("/root/fault")
	w.configure(to, fmt.Sprintf(`ForceCommand [ -e %s ] && [ "${SSH_CLIENT%%%% *}" = %s ] && exit 1; eval "$SSH_ORIGINAL_COMMAND"`, fault, from.Address), "")
	w.Check(os.WriteFile(fault, nil, 0o600))
	t.Cleanup(func() { os.Remove(fault) })
	if w.Login(w.Ctx, from, to) == nil {
		t.Fatal("ssh runs a command in spite of the fault")
	}

	w.verify(1, "--all-pairs")
	for range 2 {
		w.admin(0, "gnt-job", "autoarchive", "all")
		if v := w.verify(1); len(v.Errors) != 1 || !strings.Contains(v.Errors[0].Text, from.Name+" tried") {
			t.Errorf("got the errors %+v, want one about the login from %s", v.Errors, from.Name)
		}
	}
	w.expect(1, "SSH logins run no command (last verify)", w.FindMaster(), "", "gnt-cluster", "status")

	w.Check(os.Remove(fault))
	w.Check(w.Login(w.Ctx, from, to))
	w.VerifyCluster()
	w.expect(0, "All is well", w.FindMaster(), "", "gnt-cluster", "status")
}

// TestStatusNamesADrainedQueue: a drain changes the headline, but not the exit status.
func TestStatusNamesADrainedQueue(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	w.dismissLeftovers()
	w.VerifyCluster()

	w.admin(0, "gnt-cluster", "queue", "drain")
	text, data := w.admin(0, "gnt-cluster", "status").Stdout, w.admin(0, "gnt-cluster", "status", "--json").Stdout
	w.admin(0, "gnt-cluster", "queue", "undrain")

	const headline = "No problem is known, but the job queue is drained."
	if !strings.HasPrefix(text, headline+"\n") || !strings.Contains(data, headline) {
		t.Errorf("want the headline %q, got:\n%s\n%s", headline, text, data)
	}
	w.expect(0, "All is well", w.FindMaster(), "", "gnt-cluster", "status")
}
