package main

import (
	"fmt"
	"strings"
	"testing"

	"rolekey/tests/ganeti"
	"rolekey/tests/harness/machines"
)

// ansibleSettings are the fastest without other plugins: all nodes at once, no search for Python, no
// facts, pipelining, and connections that are still open from the run that added the key.
const ansibleSettings = `[defaults]
inventory = inventory
forks = 32
gathering = explicit
interpreter_python = /usr/bin/python3
private_key_file = ` + ganeti.AdminKey + `
host_key_checking = false
[ssh_connection]
pipelining = true
ssh_args = -F /dev/null -o UserKnownHostsFile=/dev/null -o IdentitiesOnly=yes -o ControlMaster=auto -o ControlPersist=5m
`

const playbook = `- hosts: all
  tasks:
    - ansible.posix.authorized_key:
        user: root
        key: %q
        state: "{{ state }}"
`

const (
	// makeKey makes the person's key, unless it exists, and prints its public half.
	makeKey = "test -e bob || ssh-keygen -q -t ed25519 -N '' -C bob@desk -f bob; cat bob.pub"
	// tryKey prints one line for each node that accepts or refuses the key.
	tryKey = `for node in %s; do
	ssh -n -F /dev/null -o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=error \
		-i bob "$node" echo accepted 2>&1 &
done; wait`
	closeConnections = `for socket in .ansible/cp/*; do ssh -O exit -S "$socket" any; done`
)

// timeAnsible removes a person with authorized_key. The controller is node1.
func timeAnsible(t testing.TB, c *ganeti.Cluster, rounds int) []float64 {
	m := c.Node(1)
	m.Write(t, "ansible.cfg", ansibleSettings, 0o644)
	m.Write(t, "inventory", strings.Join(listNames(c), "\n")+"\n", 0o644)
	m.Write(t, "person.yml", fmt.Sprintf(playbook, strings.TrimSpace(ganeti.Must(t, m, makeKey))), 0o644)
	defer ganeti.Run(t, m, closeConnections)
	return timeRemovals(t, c, m, "ansible-playbook person.yml -e state=present", "ansible-playbook person.yml -e state=absent", rounds)
}

// compareWithAnsible removes the person with Rolekey, and prints both sides.
func compareWithAnsible(t testing.TB, c *ganeti.Cluster, theirs []float64, rounds int) {
	m := findMaster(t, c)
	ganeti.Must(t, m, makeKey)
	ours := timeRemovals(t, c, m, "rolekey cluster admin add bob --ssh-key bob.pub", "rolekey cluster admin remove --yes-do-it bob", rounds)
	version := strings.TrimSpace(ganeti.Must(t, m, "dpkg-query -W -f '${source:Upstream-Version}' ansible-core"))
	showPair(fmt.Sprintf("remove a person, %d nodes", len(c.Machines)), "ms", "Ansible "+version, theirs, ours)
}

// timeRemovals times the command remove. All nodes must accept the key before it, and refuse it afterwards.
func timeRemovals(t testing.TB, c *ganeti.Cluster, m *machines.Machine, add, remove string, rounds int) (took []float64) {
	for range rounds {
		ganeti.Must(t, m, add)
		wantAnswers(t, c, m, "accepted")
		pause(t, commandGap)
		took = append(took, ms(timeCommand(t, m, remove)))
		wantAnswers(t, c, m, "Permission denied")
	}
	return took
}

// wantAnswers tries the person's key on all nodes.
func wantAnswers(t testing.TB, c *ganeti.Cluster, from *machines.Machine, want string) {
	got := ganeti.Must(t, from, fmt.Sprintf(tryKey, strings.Join(listNames(c), " ")))
	if strings.Count(got, want) != len(c.Machines) {
		t.Fatalf("want %q from each of %d nodes for the person's key, got\n%s", want, len(c.Machines), got)
	}
}

func listNames(c *ganeti.Cluster) (names []string) {
	for _, m := range c.Machines {
		names = append(names, ganeti.FullName(m))
	}
	return names
}
