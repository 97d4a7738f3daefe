package runbooks

import (
	"fmt"
	"regexp"
	"testing"

	"rolekey/internal/safetext"
	"rolekey/tests/harness/lab"
)

// operator is the administrator who follows the runbooks, with the private SSH keys.
type operator struct {
	managedKey   string
	emergencyKey string
	isOutside    map[string]bool // the machines for which the page says to use the emergency key
}

// entering matches the commands after which a machine must accept the managed key.
var entering = regexp.MustCompile(`noded join|gnt-cluster restore .*--yes-do-it`)

// startManaged is up with the operator olga. As in the tutorial, she has no recipient key.
func startManaged(t *testing.T, cfg lab.Config) *world {
	t.Helper()
	w := up(t, cfg)
	private, public := w.keypair("olga")
	w.WantExit(0, "node1", "gnt-cluster", "admin", "add", "olga", "--ssh-key", public)
	w.useKey(private)
	return w
}

// useKey makes the owner of a managed key the operator. It installs an emergency key on all nodes,
// without which noded leave would keep the managed one.
func (w *world) useKey(managedKey string) {
	w.T.Helper()
	emergencyKey, _ := w.keypair("emergency")
	w.operator = &operator{
		managedKey:   managedKey,
		emergencyKey: emergencyKey,
		isOutside:    map[string]bool{},
	}

	nodes, err := w.Nodes(w.Ctx)
	w.Check(err)
	for _, n := range nodes {
		w.appendKey(n, "emergency")
	}
}

// useEmergencyKey lets the operator use that key on these machines until they enter a cluster.
func (w *world) useEmergencyKey(nodes ...string) {
	for _, node := range nodes {
		w.operator.isOutside[node] = true
	}
}

// buildLogin returns the arguments that run a command in a new SSH session of the operator.
func (w *world) buildLogin(node, command string) []string {
	key := w.operator.managedKey
	if w.operator.isOutside[node] {
		key = w.operator.emergencyKey
	}
	return w.buildSSH(node, key, node, "bash --norc -euo pipefail -c "+safetext.QuoteWordAlways("cd; "+command))
}

// buildSSH returns the arguments of an ssh that offers one key. It reads no configuration, which would
// add the key of a candidate.
func (w *world) buildSSH(from, key, to, command string) []string {
	n := w.FindNode(to)
	return []string{
		"ssh", "-b", w.FindNode(from).Address, "-F", "/dev/null", "-o", "BatchMode=yes", "-o", "IdentitiesOnly=yes",
		"-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null", "-o", "LogLevel=ERROR",
		"-i", key, "-p", fmt.Sprint(n.SSHPort), "-l", n.User, n.Address, command,
	}
}
