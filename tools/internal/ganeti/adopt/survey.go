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
	"rolekey/tools/internal/ganeti"
	"rolekey/tools/internal/ganeti/machinekeys"
)

// The states of a node daemon.
const (
	stateInitializing = "initializing"
	stateMember       = "member"
	stateRemoved      = "removed"
)

// survey is what was observed of both clusters. All checks and the plan are functions of it.
type survey struct {
	want     Options
	self     cluster.Name
	cfg      ganeti.Config
	machines map[cluster.Name]ganeti.Machine
	nodes    []node // Ganeti's, sorted by name
	keys     ganeti.KeySet
	state    State // zero while this machine is in no cluster
	stateErr error
	// ownLogins has the logins that fail with Ganeti's keys. They are tried if Rolekey's keys go,
	// and if a release would need the site's keys.
	ownLogins []Problem
}

// node is what was observed of one of Ganeti's nodes.
type node struct {
	ganeti.Node
	machine    ganeti.Machine
	facts      ganeti.Facts
	status     rpc.StatusReply
	err        error // there are no facts
	statusErr  error // there is no status
	versionErr error
	obstacles  []ganeti.Obstacle // to a full adoption
}

// takeSurvey changes nothing. Only the nodes of a current configuration are asked.
func (a *Adopter) takeSurvey(ctx context.Context) (*survey, error) {
	cfg, err := a.readConfig(ctx)
	if err != nil {
		return nil, err
	}
	s := &survey{want: a.Options, self: a.Self, cfg: cfg, machines: a.Connect(cfg), nodes: make([]node, len(cfg.Nodes))}
	task.ForEach(cfg.Nodes, maxParallel, func(i int, n ganeti.Node) { s.nodes[i] = a.inspectNode(ctx, n, s.machines[n.Name]) })
	s.keys = ganeti.CollectKeys(cfg, s.indexFacts())
	if s.findNode(a.Self).isMember() {
		s.state, s.stateErr = a.Master.ReadState(ctx, cfg)
	}
	if s.want.Mode == cluster.GanetiPeopleOnly && s.hasCluster() && s.state.Info.Rolekey.SSHReach != cluster.ReachNone && !s.isFull() {
		s.ownLogins = s.tryLogins(ctx, ganeti.GanetiKeys, s.listProvers())
	}
	if s.beginsTakeover() && !cfg.ModifySSHSetup && len(s.indexFacts()) == len(s.nodes) {
		s.ownLogins = s.tryLogins(ctx, ganeti.SiteKeys, s.listProvers())
	}
	return s, ctx.Err()
}

// readConfig returns Ganeti's configuration if this machine is its master.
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
	if a.Mode == cluster.GanetiFull && n.facts.Installed != cluster.GanetiFull && n.facts.KeepsRecord && canPin(n.facts.OpenSSHVersion) {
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

func (s *survey) indexFacts() map[cluster.Name]ganeti.Facts {
	facts := map[cluster.Name]ganeti.Facts{}
	for _, n := range s.selectNodes(node.hasFacts) {
		facts[n.Name] = n.facts
	}
	return facts
}

// findMachineKeys returns none for an adoption of people, which promises nothing about Ganeti's ssh.
func (s *survey) findMachineKeys(ctx context.Context) machinekeys.Result {
	if s.want.Mode != cluster.GanetiFull {
		return machinekeys.Result{Keys: []machinekeys.Key{}}
	}
	return machinekeys.Find(ctx, s.cfg, s.indexFacts(), s.machines)
}

func (n node) hasFacts() bool { return !n.Offline && n.err == nil }

func (n node) isMember() bool { return n.status.State == stateMember }

// findNode returns one of Ganeti's nodes, or the zero node.
func (s *survey) findNode(name cluster.Name) node {
	if i := slices.IndexFunc(s.nodes, func(n node) bool { return n.Name == name }); i >= 0 {
		return s.nodes[i]
	}
	return node{}
}

func (s *survey) selectNodes(matches func(node) bool) []node {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(n node) bool { return !matches(n) })
}

// findMember returns a node as Rolekey's master lists it.
func (s *survey) findMember(name cluster.Name) (_ wire.Node, listed bool) {
	if i := slices.IndexFunc(s.state.Nodes, func(n wire.Node) bool { return n.Name == name }); i >= 0 {
		return s.state.Nodes[i], true
	}
	return wire.Node{}, false
}

func (s *survey) findPerson(name string) (_ wire.Person, listed bool) {
	if i := slices.IndexFunc(s.state.People, func(p wire.Person) bool { return p.Name == name }); i >= 0 {
		return s.state.People[i], true
	}
	return wire.Person{}, false
}

func (s *survey) hasCluster() bool { return s.state.Info.Name != "" }

func (s *survey) isFull() bool { return s.state.Record.Mode == cluster.GanetiFull }

// isSSHOn reports whether Rolekey's keys open the nodes for a full adoption.
func (s *survey) isSSHOn() bool {
	return s.isFull() && s.state.Info.ModifySSHSetup && s.state.Info.Rolekey.SSHReach == cluster.ReachCandidates
}

// isProved reports whether an earlier run has proved Rolekey's keys and pins. It installs the hooks only then.
func (s *survey) isProved() bool {
	return slices.ContainsFunc(s.nodes, func(n node) bool { return n.Candidate && n.facts.Installed == cluster.GanetiFull })
}

// hasTakenOver reports whether Ganeti's ssh may depend on Rolekey. The flag alone does not tell, because it
// is also off where the site manages the keys.
func (s *survey) hasTakenOver() bool { return s.isSSHOn() && s.isProved() && !s.cfg.ModifySSHSetup }

// isHeld reports whether root has demoted a node in Rolekey.
func (s *survey) isHeld(name cluster.Name) bool {
	return slices.ContainsFunc(s.state.Record.Nodes, func(n wire.GanetiNode) bool { return n.Name == name && n.Held })
}

// listRetiredLines returns the lines of a node's authorized_keys that go.
func (s *survey) listRetiredLines(n node) (gone []ganeti.KeyLine) {
	if s.want.Mode == cluster.GanetiFull {
		gone, _ = s.keys.SplitLines(n.facts.Authorized)
	}
	return gone
}
