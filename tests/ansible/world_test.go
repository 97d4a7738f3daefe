package ansible

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/tests/harness/machines"
)

//testsum:alone these tests start real daemons

// limit ends a run that would never end. It is far above what a busy machine needs.
const limit = 10 * time.Minute

// settings are those of Ansible. Known hosts are not the subject of the test. Modules that are
// not compressed and a longer poll interval save processor time.
const settings = `[defaults]
inventory = inventory.yml
interpreter_python = /usr/bin/python3
host_key_checking = false
module_compression = ZIP_STORED
internal_poll_interval = 0.01
[ssh_connection]
pipelining = true
`

// world is four nodes, and the controller on which Alice works.
type world struct {
	machines.Runner
	admin *machines.Machine
	nodes []*machines.Machine // node1 is the first
	keys  map[string]string   // public keys, by person
}

// startWorld provides machines on which Ansible's authorized_key has put Alice's key.
func startWorld(t *testing.T) *world {
	return startWorldOn(t, machines.Debian13.With("ansible-core", "python3-apt"), allNodes...)
}

func startWorldOn(t *testing.T, system machines.System, nodes ...string) *world {
	deb, client := machines.Deb(t), machines.ClientDeb(t)
	set := system.Start(t, slices.Concat(nodes, []string{"admin"})...)
	w := &world{
		Runner: machines.Runner{Limit: limit},
		admin:  set.Machines[len(nodes)], nodes: set.Machines[:len(nodes)], keys: map[string]string{},
	}
	w.admin.Install(t, client)
	w.write(t, "rolekey.deb", readFile(t, deb))
	w.admin.Must(t, "dpkg-deb -x rolekey.deb node && diff -r node/usr/share/rolekey/ansible/roles /usr/share/ansible/roles")
	for _, name := range []string{"alice", "bob", "dana"} {
		w.makeKey(t, name)
	}
	w.admin.Must(t, "install -D -m 600 alice .ssh/id_ed25519 && cp alice.pub old_keys")
	for _, m := range w.nodes {
		m.Write(t, ".ssh/authorized_keys", w.keys["alice"]+"\n", 0o600)
	}
	w.write(t, "ansible.cfg", settings)
	for _, file := range []string{"inventory.yml", "site.yml", "cleanup.yml"} {
		w.write(t, file, readFile(t, "../../examples/ansible/"+file))
	}
	return w
}

// makeKey makes a key pair on the controller, and returns the public key.
func (w *world) makeKey(t *testing.T, name string) string {
	t.Helper()
	w.keys[name] = strings.TrimSpace(w.admin.Must(t, fmt.Sprintf("ssh-keygen -q -t ed25519 -N '' -C %[1]s@desk -f %[1]s && cat %[1]s.pub", name)))
	return w.keys[name]
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// write writes a file on the controller.
func (w *world) write(t *testing.T, path, text string) {
	t.Helper()
	w.admin.Write(t, path, text, 0o644)
}

// formatPerson returns a person's table in the team file.
func (w *world) formatPerson(name string) string {
	return fmt.Sprintf("[admin.%s]\nssh_keys = [%q]\n", name, w.keys[name])
}

// runPlaybook runs ansible-playbook. No run may print a join token, however verbose it is.
func (w *world) runPlaybook(t *testing.T, args string) run {
	t.Helper()
	r := w.RunCommand(t, w.admin, "ansible-playbook "+args+" 2>&1")
	if admissionString.MatchString(r.Stdout) {
		t.Errorf("ansible-playbook %s has printed a join token", args)
	}
	return run{t: t, args: args, output: r.Stdout, code: r.Code}
}

// wantNodes compares the nodes with lines of short name, candidate, master capable and tags.
func (w *world) wantNodes(t *testing.T, want ...string) {
	t.Helper()
	var nodes []struct {
		Name      string
		Candidate bool `json:"master_candidate"`
		Capable   bool `json:"master_capable"`
		Tags      []string
	}
	if err := json.Unmarshal([]byte(w.ask(t, "gnt-node list --json -o name,master_candidate,master_capable,tags")), &nodes); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, n := range nodes {
		got = append(got, fmt.Sprint(strings.TrimSuffix(n.Name, ".example.com"), " ", n.Candidate, n.Capable, n.Tags))
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Fatalf("the nodes are %q, want %q", got, want)
	}
}

// ask runs a command on the master, by way of node2, which is always a candidate.
func (w *world) ask(t *testing.T, command string) string {
	t.Helper()
	return w.nodes[1].Must(t, command+" --on-master")
}

// readState returns all that a run can change in the cluster.
func (w *world) readState(t *testing.T) string {
	t.Helper()
	return w.ask(t, "gnt-node list -o name,role,master_capable,tags,serial_no") + w.ask(t, "gnt-cluster admin export") +
		w.ask(t, "gnt-cluster grants show") + w.nodes[1].Must(t, "gnt-cluster info --json --on-master | grep -e candidate_pool_size -e map_version")
}

// wantLogin checks whether a person can log in to a node.
func (w *world) wantLogin(t *testing.T, person, node string, want bool) {
	t.Helper()
	r, err := w.admin.Run(t.Context(), fmt.Sprintf("ssh -F none -o BatchMode=yes -o IdentitiesOnly=yes -i %s %s.example.com true", person, node))
	if err != nil || want && r.Code != 0 || !want && !strings.Contains(r.Stderr, "Permission denied") {
		t.Errorf("%s on %s: %+v, %v; want a login: %t", person, node, r, err, want)
	}
}

// failOverBefore makes the master give its role away just before the role runs a command. It does
// so once, by a program that comes first in the PATH. That runs the shell command then in between.
func (w *world) failOverBefore(t *testing.T, master *machines.Machine, command, to, then string) {
	t.Helper()
	master.Write(t, "/usr/local/sbin/rolekey", fmt.Sprintf(`#!/bin/sh -e
case "$*" in %q*)
	rm "$0"
	/usr/sbin/rolekey cluster master-failover --to %s </dev/null >/root/failover 2>&1
	%s
esac
exec /usr/sbin/rolekey "$@"
`, command, to, then), 0o755)
}
