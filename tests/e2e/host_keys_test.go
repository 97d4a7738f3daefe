package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// newHostKeys gives a machine new host keys, as an administrator would, and returns the
// public half of one of them.
func (w *world) newHostKeys(n lab.Node) string {
	w.T.Helper()
	_, err := w.Must(w.Ctx, 0, n.Name, "sh", "-c", `cd /etc/ssh && rm -f ssh_host_* &&
		ssh-keygen -q -t ed25519 -N '' -f ssh_host_ed25519_key && ssh-keygen -q -t ecdsa -N '' -f ssh_host_ecdsa_key`)
	w.Check(err)
	return w.hostKey(n)
}

func (w *world) hostKey(n lab.Node) string {
	w.T.Helper()
	line, err := os.ReadFile(n.HostKey() + ".pub")
	w.Check(err)
	return strings.Fields(string(line))[1]
}

// listFingerprints returns those of all host keys of a machine.
func (w *world) listFingerprints(n lab.Node) []string {
	w.T.Helper()
	return strings.Fields(w.script(n.Name, `for key in /etc/ssh/ssh_host_*.pub; do ssh-keygen -l -f "$key" | cut -d' ' -f2; done`))
}

// believes returns nil if known_hosts on a node contains a host key.
func believes(n lab.Node, key string) error {
	text, err := os.ReadFile(n.KnownHosts())
	if err == nil && !strings.Contains(string(text), key) {
		err = fmt.Errorf("known_hosts of %s lacks %.40s", n.Short(), key)
	}
	return err
}

// changedKey returns nil if ssh refused a host because its key has changed.
func changedKey(err error) error {
	if err == nil {
		return errors.New("the login worked")
	}
	if strings.Contains(err.Error(), "Host key verification failed") {
		return nil
	}
	return err
}

// trusts waits until a node has the new host key of another, and can log in to every name
// and address of it.
func (w *world) trusts(from, to lab.Node, key string) {
	w.T.Helper()
	took := w.WaitUntil(from.Short()+" has the new host key of "+to.Short(), func(context.Context) error {
		return errors.Join(believes(from, key), w.logins(from, to, nil))
	})
	w.T.Logf("%s has the new host key of %s after %s", from.Short(), to.Short(), took)
}

// TestMachinesHostKeyOfANormalNode: the cluster accepts new host keys and another port if
// the node's identity key signed them. Some versions of sshd use new keys even before a
// restart.
func TestMachinesHostKeyOfANormalNode(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	master, other, n := w.FindNode("node1"), w.FindNode("node2"), w.FindNode("node3")
	key := w.newHostKeys(n)
	w.reloadSSHD(n)
	w.trusts(master, n, key)
	w.audited(other, "noded", "the other host key", func(l auditLine) bool { return l.Act == "host_keys_changed" && l.Target == n.Name })

	config := n.File("/etc/ssh/sshd_config")
	text, err := os.ReadFile(config)
	w.Check(err)
	w.Check(os.WriteFile(config, []byte(strings.Replace(string(text), "Port 22\n", "Port 2222\n", 1)), 0o644))
	moved := n
	moved.SSHPort = 2222
	w.reloadSSHD(moved)
	took := w.WaitUntil("the new port is known", func(context.Context) error {
		return errors.Join(believes(master, fmt.Sprintf("[%s]:2222", n.Address)), w.logins(master, n, nil))
	})
	t.Logf("the new port is known after %s", took)
	w.Check(os.WriteFile(config, text, 0o644))
	w.reloadSSHD(n)
	w.WaitUntil("the old port is known again", func(context.Context) error {
		w.Check(syscall.Kill(n.PIDs.Noded, syscall.SIGHUP))
		return w.logins(master, n, nil)
	})
	w.VerifyCluster()
}

// TestMachinesHostKeyOfACandidate: ssh refuses the new key until the administrator
// accepts it. That also applies to the master.
func TestMachinesHostKeyOfACandidate(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	w.admin(0, "gnt-node", "modify", "-C", "yes", "node2")
	w.WaitUntilIdle()
	master, n := w.FindNode("node1"), w.FindNode("node2")
	for _, pair := range [][2]lab.Node{{master, n}, {n, master}} {
		from, to := pair[0], pair[1]
		key := w.newHostKeys(to)
		w.reloadSSHD(to)
		all := w.listFingerprints(to) // noded may tell of the first key before the second one is made
		w.WantAgreement(agreement.Failure{Code: "new-host-keys", Node: to.Name})
		w.WaitUntil("the host keys of "+to.Short()+" wait", func(ctx context.Context) error {
			r, err := w.tryAdmin("gnt-cluster", "verify")
			waiting := regexp.MustCompile(`has new host keys .* gnt-node accept-host-keys ` + regexp.QuoteMeta(to.Name)).FindString(r.Stdout)
			if err == nil && (r.Code != 1 || waiting == "" || slices.ContainsFunc(all, func(f string) bool { return !strings.Contains(waiting, f) })) {
				err = fmt.Errorf("exit code %d: %s", r.Code, r.Stdout)
			}
			return err
		})
		w.Check(w.logins(from, to, changedKey))
		if r := w.admin(13, "gnt-node", "accept-host-keys", to.Short()); !strings.Contains(r.Stderr, "SHA256:") {
			t.Errorf("asks: %s", r.Stderr)
		}
		w.admin(0, "gnt-node", "accept-host-keys", "-f", to.Short())
		w.WaitUntilIdle()
		w.admin(0, "gnt-cluster", "status") // nothing is left of the last verify
		w.trusts(from, to, key)
		w.VerifyCluster()
	}
	for _, way := range []string{"command", "file"} { // each node logs in to its own sshd
		w.admin(0, "gnt-cluster", "modify", "--ssh-authorize="+way)
		w.VerifyCluster()
	}
	w.admin(0, "gnt-node", "modify", "-C", "no", "node2")
}

// TestMachinesStolenHostKey: root on a normal node configures its sshd with the host key
// of another node. The cluster accepts the key for neither of them.
func TestMachinesStolenHostKey(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	master, victim, thief := w.FindNode("node1"), w.FindNode("node2"), w.FindNode("node3")
	old, err := os.ReadFile(thief.HostKey())
	w.Check(err)
	public, err := os.ReadFile(thief.HostKey() + ".pub")
	w.Check(err)
	w.Check(copyFile(victim.HostKey(), thief.HostKey(), 0o600))
	w.Check(copyFile(victim.HostKey()+".pub", thief.HostKey()+".pub", 0o644))
	w.reloadSSHD(thief)
	w.audited(master, "masterd", "the claim", func(l auditLine) bool {
		return l.Act == "host_keys_refused" && l.Target == thief.Name && l.Code == "already_exists"
	})
	w.Check(w.logins(master, victim, nil))
	r := w.admin(1, "gnt-cluster", "verify")
	says(t, r.Stdout, thief.Name, "its sshd has the host key ", "of node "+victim.Name)

	w.Check(os.WriteFile(thief.HostKey(), old, 0o600))
	w.Check(os.WriteFile(thief.HostKey()+".pub", public, 0o644))
	w.reloadSSHD(thief)
	w.WaitUntil("it shows its own again", func(context.Context) error { return w.logins(master, thief, nil) })
	w.VerifyCluster()
}

func copyFile(from, to string, mode os.FileMode) error {
	b, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, b, mode)
	}
	return err
}
