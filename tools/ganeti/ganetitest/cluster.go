// Package ganetitest provides an in-memory Ganeti cluster for tests. Its machines implement
// ganeti.Machine and model which keys are authorized where, so that a test can check after every call
// whether Ganeti's SSH logins still work.
package ganetitest

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
)

// ErrInjected is returned by the calls that FailFrom makes fail.
var ErrInjected = errors.New("injected failure")

// Cluster is a simulated Ganeti cluster. The methods of its machines may be called concurrently. A test
// may change the exported fields of the cluster and its machines only while no such call is running, or
// inside Change.
type Cluster struct {
	Config ganeti.Config

	// Rolekey handles the calls of Machine.RunRolekey. It runs without the cluster's lock. If it is
	// nil, every command succeeds.
	Rolekey func(m *Machine, input []byte, args []string) ganeti.Result

	// RolekeyAdmits reports whether the first node's Rolekey key gives access to the second node. If
	// this field is nil, all logins with Rolekey's keys fail. The function runs with the cluster's lock
	// held.
	RolekeyAdmits func(from, to cluster.Name) bool

	// RolekeyOffersKey reports whether a machine has Rolekey's ssh_config drop-in, which keeps ssh from
	// offering Ganeti's key by default. If it is nil, no machine has the drop-in. It runs with the
	// cluster's lock held.
	RolekeyOffersKey func(on cluster.Name) bool

	mu       sync.Mutex
	machines map[cluster.Name]*Machine
	calls    []Call
	failFrom int
	failLate bool
}

// Call is one call of a machine's method.
type Call struct {
	Node   cluster.Name
	Method string
}

// NewCluster returns a cluster with the nodes node1.example.com to nodeN.example.com, in the state in
// which Ganeti's "gnt-node add" leaves them. node1 is the master. candidates is the number of master
// candidates, counted from node1.
func NewCluster(nodes, candidates int) *Cluster {
	c := &Cluster{machines: map[cluster.Name]*Machine{}, Config: ganeti.Config{
		UUID: "6a0e7c1e-0000-4000-8000-000000000000", Name: "cluster.example.com", Serial: 10, Master: NameNode(1),
		ModifySSHSetup: true, SSHKeyType: "rsa", SSHKeyBits: 2048, HostKeys: []string{MakeKey("shared")},
		CandidateCerts: map[string]string{},
	}}
	for i := 1; i <= nodes; i++ {
		c.AddNode(i, i <= candidates)
	}
	return c
}

// NameNode returns the name of the i-th node, counted from 1.
func NameNode(i int) cluster.Name { return cluster.Name(fmt.Sprintf("node%d.example.com", i)) }

// AddNode adds the i-th node to the cluster. The node gets Ganeti's SSH keys only if
// Config.ModifySSHSetup is set.
func (c *Cluster) AddNode(i int, candidate bool) *Machine {
	node := ganeti.Node{
		UUID: fmt.Sprintf("6a0e7c1e-0000-4000-8000-%012d", i), Name: NameNode(i), SSHPort: 22,
		Address: netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}), Candidate: candidate, MasterCapable: true,
	}

	c.Config.Nodes = append(c.Config.Nodes, node)
	slices.SortFunc(c.Config.Nodes, func(a, b ganeti.Node) int { return compareNames(a.Name, b.Name) })
	c.Config.Serial++
	if candidate {
		c.Config.CandidateCerts[node.UUID] = "digest of " + string(node.Name)
	}

	m := newMachine(c, node.Name)
	c.machines[node.Name] = m
	if c.Config.ModifySSHSetup {
		m.RootKey, m.HostKeys = m.makeRootKey(), c.Config.HostKeys
		c.distributeKeys()
	}
	return m
}

// distributeKeys authorizes on each machine the root keys of all master candidates and the machine's
// own root key.
func (c *Cluster) distributeKeys() {
	for _, to := range c.machines {
		for _, n := range c.Config.Nodes {
			key := c.machines[n.Name].RootKey
			to.Listed[n.UUID] = key
			if n.Candidate || n.Name == to.Name {
				to.authorizeLine(key)
			}
		}
	}
}

// Machine returns the machine with this name, or nil.
func (c *Cluster) Machine(name cluster.Name) *Machine { return c.machines[name] }

// ListMachines returns all machines by node name. It is the test substitute for host.Connect.
func (c *Cluster) ListMachines() map[cluster.Name]ganeti.Machine {
	all := map[cluster.Name]ganeti.Machine{}
	for name, m := range c.machines {
		all[name] = m
	}
	return all
}

// Change calls the given function with the cluster's lock held. The function can thus safely modify the
// cluster while other goroutines call the machines' methods.
func (c *Cluster) Change(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

// ListCalls returns the calls that have been made to the machines so far, in order.
func (c *Cluster) ListCalls() []Call {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.calls)
}

// FailFrom makes the n-th machine call from now, and all later ones, fail as if the caller had been
// killed. If late is true, the n-th call takes effect before it fails. FailFrom(0, false) turns the
// failures off.
func (c *Cluster) FailFrom(n int, late bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failFrom, c.failLate = 0, late; n > 0 {
		c.failFrom = len(c.calls) + n
	}
}

// ListBrokenLogins returns a string "FROM to TO" for each login from a master candidate to a node that
// would fail with Ganeti's ssh.
func (c *Cluster) ListBrokenLogins() (broken []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, from := range c.Config.Nodes {
		for _, to := range c.Config.Nodes {
			if from.Candidate && !c.machines[from.Name].reaches(c.machines[to.Name]) {
				broken = append(broken, fmt.Sprintf("%s to %s", from.Name, to.Name))
			}
		}
	}
	return broken
}

func (c *Cluster) copyConfig() ganeti.Config {
	cfg := c.Config
	cfg.Nodes, cfg.HostKeys, cfg.CandidateCerts = slices.Clone(cfg.Nodes), slices.Clone(cfg.HostKeys), maps.Clone(cfg.CandidateCerts)
	return cfg
}
