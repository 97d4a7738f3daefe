package ganeti

import (
	_ "embed"
	"fmt"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/machines"
)

//go:embed prepare.sh
var prepareScript string

// Names and paths in a Cluster.
const (
	Name     = "cluster.example.com"
	Instance = "web.example.com" // runs on node2
	// AdminKey is on each machine, and authorized on all. It is a person's key, not Ganeti's.
	AdminKey = "/root/admin"
	// Recovery is on node1, and has an age identity. Cluster.Recipient is its public half.
	Recovery = "/root/recovery"
)

// limit only ends a command that hangs. One command of Ganeti starts dozens of Python programs.
const limit = 10 * time.Minute

// Spec describes a Cluster.
type Spec struct {
	System machines.System
	Nodes  int // of Ganeti; node1 is the master, and the first three are candidates
	Spares int // further machines, with both packages, that belong to no cluster
	// Prepare sets the machines up as a site does before it founds the cluster. It may be nil.
	Prepare func(testing.TB, *Cluster)
	// NoSSHInit leaves root's keys and the host keys to Prepare.
	NoSSHInit bool
}

// Cluster is a running cluster of Ganeti that Rolekey has not adopted.
type Cluster struct {
	Machines  []*machines.Machine // the nodes, then the spares
	Recipient string
}

// Start founds the cluster, starts the instance and installs the package of `make deb`.
func Start(t testing.TB, spec Spec) *Cluster {
	t.Helper()
	deb := machines.Deb(t)
	c := &Cluster{Machines: spec.System.With("curl", "ganeti").Start(t, listNames(spec.Nodes+spec.Spares)...).Machines}
	c.prepareMachines(t)
	if spec.Prepare != nil {
		spec.Prepare(t, c)
	}
	c.foundCluster(t, spec)
	for _, m := range c.Machines {
		m.Install(t, deb)
	}
	return c
}

func listNames(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("node%d", i+1))
	}
	return names
}

// Node returns the machine with this number, counted from 1.
func (c *Cluster) Node(number int) *machines.Machine { return c.Machines[number-1] }

func (c *Cluster) prepareMachines(t testing.TB) {
	t.Helper()
	key := Must(t, c.Node(1), "ssh-keygen -q -t ed25519 -N '' -C admin@workstation -f "+AdminKey+" && cat "+AdminKey)
	for _, m := range c.Machines {
		m.Write(t, AdminKey, key, 0o600)
		if testing.Testing() { // Ganeti logs in very often, and the default of OpenSSH 9 is slow. Benchmarks keep it.
			m.Write(t, "/etc/ssh/ssh_config.d/key-exchange.conf", "KexAlgorithms ecdh-sha2-nistp256\n", 0o644)
		}
		Must(t, m, fmt.Sprintf("ADMIN_KEY=%s CLUSTER='192.0.2.250 %s' bash -s", AdminKey, Name), prepareScript)
	}
	c.writeRecoveryKey(t)
}

func (c *Cluster) writeRecoveryKey(t testing.TB) {
	t.Helper()
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	c.Node(1).Write(t, Recovery, identity.String()+"\n", 0o600)
	c.Recipient = identity.Recipient().String()
}

func (c *Cluster) foundCluster(t testing.TB, spec Spec) {
	t.Helper()
	master, options := c.Node(1), ""
	if spec.NoSSHInit {
		options = "--no-ssh-init "
	}
	Must(t, master, "gnt-cluster init --enabled-hypervisors=fake --enabled-disk-templates=diskless --no-etc-hosts "+
		"--master-netdev=eth0 --nic-parameters=mode=routed,link=100 --candidate-pool-size=3 "+options+Name)
	for _, m := range c.Machines[1:spec.Nodes] {
		Must(t, master, WithAdminKey("gnt-node add --no-ssh-key-check "+FullName(m)))
	}
	Must(t, master, AddInstance(Instance, "192.0.2.100"))
}

// AddInstance returns the command that creates an instance on node2, and starts it.
func AddInstance(name, address string) string {
	return "gnt-instance add -t diskless -o empty --no-install --no-name-check --no-ip-check --net=0:ip=" + address +
		" -n node2 " + name + " && gnt-instance start " + name
}

// Adopt returns the command that adopts the cluster without a question, on node1.
func (c *Cluster) Adopt() string {
	return "rolekey ganeti adopt --force --recovery-recipient " + c.Recipient
}

// FullName returns the name that both clusters have for a machine.
func FullName(m *machines.Machine) string { return m.Name + ".example.com" }

// WithAdminKey returns a command that runs a program with AdminKey in an SSH agent.
func WithAdminKey(program string) string {
	return `ssh-agent sh -c 'ssh-add -q ` + AdminKey + ` && exec "$@"' - ` + program
}

// Run runs a command that may fail.
func Run(t testing.TB, m *machines.Machine, command string, input ...string) lab.Result {
	t.Helper()
	return machines.Runner{Limit: limit}.RunCommand(t, m, command, input...)
}

// Must is Machine.Must with enough time for Ganeti's commands.
func Must(t testing.TB, m *machines.Machine, command string, input ...string) string {
	t.Helper()
	return machines.Runner{Limit: limit}.WantExit(t, 0, m, command, input...)
}
