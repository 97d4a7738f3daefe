package adopt

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/status"
)

// Membership states that "noded status" reports.
const (
	stateInitializing = "initializing"
	stateMember       = "member"
	stateRemoved      = "removed"
)

// snapshot holds what the command has read from the Ganeti cluster and the Rolekey cluster. All checks and
// the adoption plan are derived from it.
type snapshot struct {
	want     Options
	self     cluster.Name
	cfg      ganeti.Config
	machines map[cluster.Name]ganeti.Machine
	nodes    []node // Ganeti's nodes, sorted by name
	keys     ganeti.KeySet
	state    State // state of the Rolekey cluster; zero if this machine is not in one
	stateErr error
	// failedLogins lists the SSH logins between nodes that fail without Rolekey's keys. The logins are
	// tested in two cases:
	//
	//   - An adoption with --people-only is about to disable Rolekey's keys, so Ganeti's keys
	//     must work.
	//   - Rolekey is about to take over from the operators' own key distribution. The operators'
	//     keys must work, because undoing the adoption would depend on them.
	failedLogins []Problem
}

// node is one of Ganeti's nodes together with the results of inspecting it.
type node struct {
	ganeti.Node
	machine    ganeti.Machine
	facts      ganeti.Facts
	status     rpc.LocalStatusReply
	err        error // error from inspecting the machine; if set, facts is not usable
	statusErr  error // error from "noded status"; if set, status is not usable
	versionErr error
	obstacles  []ganeti.Obstacle // faults that would hinder a full adoption
}

// takeSnapshot inspects Ganeti's nodes and the Rolekey cluster without changing anything. It must run on
// Ganeti's master, the only node whose Ganeti configuration is sure to be current. On any other
// machine, takeSnapshot fails before contacting a node.
func (a *Adopter) takeSnapshot(ctx context.Context) (*snapshot, error) {
	cfg, err := a.readConfig(ctx)
	if err != nil {
		return nil, err
	}

	s := &snapshot{want: a.Options, self: a.Self, cfg: cfg, machines: a.Connect(cfg), nodes: make([]node, len(cfg.Nodes))}
	task.ForEach(cfg.Nodes, maxParallel, func(i int, n ganeti.Node) { s.nodes[i] = a.inspectNode(ctx, n, s.machines[n.Name]) })
	s.keys = ganeti.CollectKeys(cfg, s.indexFacts())

	if s.findNode(a.Self).isMember() {
		s.state, s.stateErr = a.Master.ReadState(ctx, cfg)
	}

	if s.want.Mode == cluster.GanetiPeopleOnly && s.hasCluster() && s.state.Info.Rolekey.SSHReach != cluster.ReachNone && !s.isFull() {
		s.failedLogins = s.tryLogins(ctx, ganeti.GanetiKeys, s.listProvers())
	}
	if s.beginsTakeover() && !cfg.ModifySSHSetup && len(s.indexFacts()) == len(s.nodes) {
		s.failedLogins = s.tryLogins(ctx, ganeti.SiteKeys, s.listProvers())
	}
	return s, ctx.Err()
}

// readConfig reads Ganeti's configuration. It fails if this machine is not Ganeti's master.
func (a *Adopter) readConfig(ctx context.Context) (ganeti.Config, error) {
	cfg, err := a.Local.ReadConfig(ctx)
	if err == nil && cfg.Master != a.Self {
		err = RefuseOtherMaster(cfg.Master)
	}
	return cfg, err
}

// RefuseOtherMaster returns the error of an adoption on a node that is not Ganeti's master.
func RefuseOtherMaster(master cluster.Name) error {
	return cluster.Errorf(cluster.CodeNotMaster, "This machine is not Ganeti's master").WithHint("run the command on %s", master)
}

func (a *Adopter) inspectNode(ctx context.Context, of ganeti.Node, m ganeti.Machine) node {
	n := node{Node: of, machine: m}
	if n.Offline {
		return n
	}

	if n.facts, n.err = m.Inspect(ctx); n.err != nil {
		return n
	}
	if a.Mode == cluster.GanetiFull && n.facts.Installed != cluster.GanetiFull && canPin(n.facts.OpenSSHVersion) {
		n.obstacles, n.err = m.PredictPins(ctx)
	}

	n.versionErr = a.CheckVersion(n.facts.GanetiVersion)
	text, err := runRolekey(ctx, m, nil, "noded", "status", "--json")
	n.statusErr = err
	if err == nil {
		if err := json.Unmarshal([]byte(text), &n.status); err != nil {
			n.statusErr = fmt.Errorf("read the answer of noded status: %w", err)
		}
	}
	return n
}

func (s *snapshot) indexFacts() map[cluster.Name]ganeti.Facts {
	facts := map[cluster.Name]ganeti.Facts{}
	for _, n := range s.selectNodes(node.hasFacts) {
		facts[n.Name] = n.facts
	}
	return facts
}

// findMachineKeys finds the SSH keys with which root on one node can log in to another node
// independently of Rolekey. With --people-only the result is empty, because Rolekey then makes no
// promise about SSH access between nodes.
func (s *snapshot) findMachineKeys(ctx context.Context) status.MachineKeys {
	if s.want.Mode != cluster.GanetiFull {
		return status.MachineKeys{Keys: []status.MachineKey{}}
	}
	return status.FindMachineKeys(ctx, s.cfg, s.indexFacts(), s.machines)
}

func (n node) hasFacts() bool { return !n.Offline && n.err == nil }

func (n node) isMember() bool { return n.status.State == stateMember }

// findNode returns the Ganeti node with the given name, or the zero value if there is none.
func (s *snapshot) findNode(name cluster.Name) node {
	if i := slices.IndexFunc(s.nodes, func(n node) bool { return n.Name == name }); i >= 0 {
		return s.nodes[i]
	}
	return node{}
}

func (s *snapshot) selectNodes(matches func(node) bool) []node {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(n node) bool { return !matches(n) })
}

// findMember looks up name in the Rolekey master's list of nodes.
func (s *snapshot) findMember(name cluster.Name) (_ wire.Node, listed bool) {
	if i := slices.IndexFunc(s.state.Nodes, func(n wire.Node) bool { return n.Name == name }); i >= 0 {
		return s.state.Nodes[i], true
	}
	return wire.Node{}, false
}

func (s *snapshot) findPerson(name string) (_ wire.Person, listed bool) {
	if i := slices.IndexFunc(s.state.People, func(p wire.Person) bool { return p.Name == name }); i >= 0 {
		return s.state.People[i], true
	}
	return wire.Person{}, false
}

func (s *snapshot) hasCluster() bool { return s.state.Info.Name != "" }

func (s *snapshot) isFull() bool { return s.state.Record.Mode == cluster.GanetiFull }

// isSSHOn reports whether the adoption is recorded as full and the cluster's settings let master
// candidates log in to all nodes with Rolekey's keys.
func (s *snapshot) isSSHOn() bool {
	return s.isFull() && s.state.Info.ModifySSHSetup && s.state.Info.Rolekey.SSHReach == cluster.ReachCandidates
}

// isProved reports whether the SSH logins between nodes have already been tested successfully with
// Rolekey's keys and the pinned host keys. Rolekey installs its Ganeti hooks only after that test, so
// isProved checks whether any master candidate has these hooks.
func (s *snapshot) isProved() bool {
	return slices.ContainsFunc(s.nodes, func(n node) bool { return n.Candidate && n.facts.Installed == cluster.GanetiFull })
}

// hasTakenOver reports whether the adoption has gone so far that Ganeti's SSH logins may depend on
// Rolekey. Checking that Ganeti's modify_ssh_setup flag is off would not be enough. The flag is also
// off in clusters whose operators distribute the keys with their own tools.
func (s *snapshot) hasTakenOver() bool { return s.isSSHOn() && s.isProved() && !s.cfg.ModifySSHSetup }

// isHeld reports whether "rolekey ganeti sync" is barred from promoting the named node. That is the
// case, for example, if the administrator has demoted or drained the node in Rolekey.
func (s *snapshot) isHeld(name cluster.Name) bool {
	return slices.ContainsFunc(s.state.Record.Nodes, func(n wire.GanetiNode) bool { return n.Name == name && n.Held })
}

// listRetiredLines returns the lines of n's authorized_keys that the adoption removes: Ganeti's lines
// in a full adoption, and none otherwise.
func (s *snapshot) listRetiredLines(n node) (gone []ganeti.KeyLine) {
	if s.want.Mode == cluster.GanetiFull {
		gone, _ = s.keys.SplitLines(n.facts.Authorized)
	}
	return gone
}
