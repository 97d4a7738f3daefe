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
	// ownLogins has the logins that fail with Ganeti's keys. They are tried only if Rolekey's keys go.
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
}

// takeSurvey changes nothing. Only the nodes of a current configuration are asked.
func (a *Adopter) takeSurvey(ctx context.Context) (*survey, error) {
	cfg, err := a.readConfig(ctx)
	if err != nil {
		return nil, err
	}
	s := &survey{want: a.Options, self: a.Self, cfg: cfg, machines: a.Connect(cfg), nodes: make([]node, len(cfg.Nodes))}
	task.ForEach(cfg.Nodes, maxParallel, func(i int, n ganeti.Node) { s.nodes[i] = a.inspectNode(ctx, n, s.machines[n.Name]) })
	s.collectKeys()
	if s.findNode(a.Self).isMember() {
		s.state, s.stateErr = a.Master.ReadState(ctx, cfg)
	}
	if s.want.Mode == cluster.GanetiPeopleOnly && s.hasCluster() && s.state.Info.Rolekey.SSHReach != cluster.ReachNone && !s.isFull() {
		s.ownLogins = s.tryLogins(ctx, ganeti.GanetiKeys, s.selectNodes(func(n node) bool { return n.Candidate }))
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
	n.versionErr = a.CheckVersion(n.facts.GanetiVersion)
	text, err := runRolekey(ctx, m, nil, "noded", "status", "--json")
	if n.statusErr = err; err == nil {
		if err := json.Unmarshal([]byte(text), &n.status); err != nil {
			n.statusErr = fmt.Errorf("read the answer of noded status: %w", err)
		}
	}
	return n
}

func (s *survey) collectKeys() {
	facts := map[cluster.Name]ganeti.Facts{}
	for _, n := range s.nodes {
		facts[n.Name] = n.facts
	}
	s.keys = ganeti.CollectKeys(s.cfg, facts)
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

// hasTakenOver reports whether an earlier run has passed the point at which Ganeti stops to manage keys.
func (s *survey) hasTakenOver() bool { return s.isSSHOn() && !s.cfg.ModifySSHSetup }

// isHeld reports whether root has demoted a node in Rolekey.
func (s *survey) isHeld(name cluster.Name) bool {
	return slices.ContainsFunc(s.state.Record.Nodes, func(n wire.GanetiNode) bool { return n.Name == name && n.Held })
}

// splitLines returns the lines of a node's authorized_keys that go, and those that stay.
func (s *survey) splitLines(n node) (gone, kept []ganeti.KeyLine) {
	if s.want.Mode != cluster.GanetiFull {
		return nil, n.facts.Authorized
	}
	return s.keys.SplitLines(n.facts.Authorized)
}
