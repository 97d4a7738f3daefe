package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/tests/harness/suite"
)

// TestG4MachinesVerdictsNeedCurrentEvidence has a cluster of its own, whose status nobody has read. Bob is
// removed, and logs in from node1.
func TestG4MachinesVerdictsNeedCurrentEvidence(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := startLockable(t, 3, 2)
	w.hireOnMachines("bob")
	w.admin(0, "gnt-cluster", "admin", "remove", "--yes-do-it", "bob")
	w.WaitUntilIdle()

	for _, step := range []struct {
		name string
		run  func(*world)
	}{
		{"first status", readFirstStatus},
		{"later source of keys", addSourceAfterDismissal},
		{"replaced machine", leaveOnReplacedMachine},
	} {
		t.Run(step.name, func(t *testing.T) { step.run(open(t, w.Dir())) })
	}
}

const loginOfBob = "ssh -F /dev/null -i /tmp/bob -o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=no " +
	"-o UserKnownHostsFile=/dev/null root@node3.example true"

func readFirstStatus(w *world) {
	// Ask the other voter, because a scrape of the master's metrics would count as reading the status.
	readIndex := func() string {
		const scrape = `exec 3<>/dev/tcp/127.0.0.1/1815; printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3; grep ^rolekey_raft_last_index <&3`
		return w.WantExit(0, "node2", "bash", "-c", scrape).Stdout
	}
	idleIndex := readIndex()

	w.script("node3", "cat /tmp/bob.pub >>/root/.ssh/authorized_keys")
	w.T.Cleanup(func() {
		w.script("node3", `sed -i "\|$(cut -d' ' -f2 /tmp/bob.pub)|d" /root/.ssh/authorized_keys`)
		w.admin(0, "gnt-cluster", "remaining")
	})
	w.script("node1", loginOfBob)

	// An idle master writes nothing to raft's log until it stores the line that it has found.
	w.WaitUntil("the master has stored the line", func(context.Context) error {
		if readIndex() == idleIndex {
			return errors.New("raft's log is unchanged")
		}
		return nil
	})
	says(w.T, w.admin(1, "gnt-cluster", "status").Stdout, "through a line that Rolekey did not write", "node3.example")
}

func addSourceAfterDismissal(w *world) {
	dismissAsAdvised := func(node string) {
		w.T.Helper()
		r := w.admin(3, "gnt-cluster", "remaining")
		says(w.T, r.Stdout+r.Stderr, "through another source of keys", node)
		w.admin(0, strings.Fields(regexp.MustCompile(finding.DismissCommand+` [0-9a-f]+`).FindString(r.Stdout+r.Stderr))...)
		w.admin(0, "gnt-cluster", "remaining")
	}

	w.configure(w.FindNode("node2"), "AuthorizedKeysCommand /bin/true\nAuthorizedKeysCommandUser root", "")
	dismissAsAdvised("node2.example")

	w.script("node1", "ssh-keygen -q -t ed25519 -N '' -f /tmp/ca; ssh-keygen -q -s /tmp/ca -I bob -n root /tmp/bob.pub")
	w.script("node3", "ssh-keygen -q -t ed25519 -N '' -f /tmp/other; cp /tmp/other.pub /etc/ssh/authorities")
	w.configure(w.FindNode("node3"), "TrustedUserCAKeys /etc/ssh/authorities", "")
	dismissAsAdvised("node3.example")
	w.script("node1", "! "+loginOfBob)

	w.script("node3", "echo '"+w.script("node1", "cat /tmp/ca.pub")+"' >>/etc/ssh/authorities")
	w.script("node1", loginOfBob)
	dismissAsAdvised("node3.example")
}

// leaveOnReplacedMachine lets the machine of node2 take the place of node3's, and then removes node3. Both
// machines still accept alice.
func leaveOnReplacedMachine(w *world) {
	leave := func(node string) (command []string) {
		var out struct{ Dismiss string }
		w.Check(json.Unmarshal([]byte(w.WantExit(0, node, "noded", "leave", "--yes", "--delete-admin-keys", "--json").Stdout), &out))
		return strings.Fields(out.Dismiss)
	}
	w.hireOnMachines("alice")
	former, successor := w.FindNode("node3"), w.FindNode("node2")

	w.admin(0, "gnt-cluster", "modify", "--candidate-pool-size=1")
	w.admin(0, "gnt-node", "remove", successor.Name)
	w.admin(0, leave("node2")...)
	w.expect(0, "is now a node", "node2", w.token("--readd", former.Name), "noded", "join", "-", "--node-name", former.Name)
	w.admin(0, "gnt-node", "remove", former.Name)

	w.admin(0, leave("node3")...)
	w.script("node1", strings.NewReplacer("bob", "alice", former.Name, successor.Addresses[0]).Replace(loginOfBob))
	if list := w.listOnNode3("gnt-cluster remaining", 0); len(list) != 1 || !strings.Contains(list[0].Detail, successor.Addresses[0]+":") {
		w.T.Errorf("got %v, want only the machine at %s, which still admits alice", list, successor.Addresses[0])
	}

	w.admin(0, leave("node2")...)
	if list := w.listOnNode3("gnt-cluster remaining", 0); len(list) > 0 {
		w.T.Errorf("got %v after both machines were dismissed, want no entry", list)
	}
}
