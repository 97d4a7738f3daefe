package adopt

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/ganetitest"
)

var (
	nameNode  = ganetitest.NameNode
	personKey = ganetitest.MakeKey("alice") + " alice@laptop"
	ownUUID   = cluster.NewUUID()
)

const tokenPrefix = "secret-admission-"

// world is a Ganeti cluster, and a model of Rolekey that refuses what the daemons refuse.
type world struct {
	*ganetitest.Cluster
	t *testing.T

	mu       sync.Mutex // never held while the cluster's lock is taken
	state    State
	status   map[cluster.Name]rpc.LocalStatusReply
	tokens   map[cluster.Name]string
	commands []string // those that change something
	verify   verifyReport
	blocked  cluster.Name // its sshd ignores Rolekey's keys
	locked   bool
	// before runs before each of Rolekey's commands. If it returns a text, the command fails with it.
	before func(command string) string
}

func newWorld(t *testing.T, nodes int) *world {
	w := &world{
		Cluster: ganetitest.NewCluster(nodes, 3), t: t, verify: verifyReport{OK: true},
		status: map[cluster.Name]rpc.LocalStatusReply{}, tokens: map[cluster.Name]string{},
	}
	for _, n := range w.Config.Nodes {
		w.Machine(n.Name).Authorized = append(w.Machine(n.Name).Authorized, personKey)
	}
	w.Rolekey = w.runCommand
	w.RolekeyOffersKey = func(on cluster.Name) bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.state.Info.Rolekey.SSHReach == cluster.ReachCandidates && w.status[on].State == stateMember
	}
	w.RolekeyAdmits = func(from, to cluster.Name) bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		n := w.findMember(from)
		return w.state.Info.Rolekey.SSHReach == cluster.ReachCandidates && n != nil && n.MasterCandidate && w.status[to].State == stateMember && to != w.blocked
	}
	return w
}

func (w *world) node(i int) *ganetitest.Machine { return w.Machine(nameNode(i)) }

func (w *world) newAdopter(mode cluster.GanetiMode) *Adopter {
	return &Adopter{
		Options: Options{Mode: mode, Recipients: []string{"age1recipient"}},
		Self:    nameNode(1), Local: w.node(1), Master: w, Announce: func(string) {},
		Connect: func(ganeti.Config) (all map[cluster.Name]ganeti.Machine) {
			w.Change(func() { all = w.ListMachines() })
			return all
		},
		Lock: func(context.Context) (func(), error) {
			if w.locked {
				w.t.Error("the lock is taken twice")
			}
			w.locked = true
			return func() { w.locked = false }, nil
		},
		CheckVersion: func(v string) error {
			if v != "3.0.2" {
				return fmt.Errorf("unknown Ganeti %s", v)
			}
			return nil
		},
	}
}

func (w *world) findMember(name cluster.Name) *wire.Node {
	if i := slices.IndexFunc(w.state.Nodes, func(n wire.Node) bool { return n.Name == name }); i >= 0 {
		return &w.state.Nodes[i]
	}
	return nil
}

func (w *world) runCommand(m *ganetitest.Machine, input []byte, args []string) ganeti.Result {
	command := strings.Join(args, " ")
	if strings.Contains(command, tokenPrefix) {
		w.t.Errorf("a join token is an argument: %s", command)
	}
	if w.before != nil {
		if text := w.before(command); text != "" {
			return ganeti.Result{Code: 1, Stderr: text}
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	out, err := w.interpret(m, string(input), args)
	if err != nil {
		return ganeti.Result{Code: 1, Stderr: err.Error()}
	}
	return ganeti.Result{Stdout: out}
}

func encode[T any](v T) (string, error) {
	text, err := json.Marshal(v)
	return string(text), err
}

func (w *world) interpret(m *ganetitest.Machine, input string, args []string) (string, error) {
	switch words := args[0] + " " + args[1]; {
	case words == "noded status":
		s := w.status[m.Name]
		return encode(map[string]string{"state": s.State, "cluster": s.Cluster.String(), "name": string(cmp.Or(s.Name, m.Name))})
	case words == "api state", words == "api report":
		return "", nil
	case words == "api roles":
		return "", w.copyRoles(input)
	case args[0] != "noded" && args[0] != "api" && args[1] != "init" && m.Name != w.state.Info.Master:
		return "", errors.New("this node is not the master")
	case words == "cluster verify":
		return encode(w.verify)
	}
	w.commands = append(w.commands, strings.Join(args, " "))
	return w.change(m, input, args)
}

func (w *world) change(m *ganetitest.Machine, input string, args []string) (string, error) {
	switch args[0] + " " + args[1] {
	case "cluster init":
		return "", w.found(m, args)
	case "cluster modify":
		return "", w.modify(args[2:])
	case "node add":
		name := cluster.Name(args[2])
		if (w.findMember(name) != nil) != slices.Contains(args, "--readd") {
			return "", errors.New("--readd is wrong")
		}
		w.tokens[name] = fmt.Sprint(tokenPrefix, len(w.commands))
		return w.tokens[name] + "\n", nil
	case "noded join":
		if strings.TrimSpace(input) != w.tokens[m.Name] || w.status[m.Name].State == stateMember {
			return "", errors.New("join is refused")
		}
		w.admit(m.Name)
		return "", nil
	case "cluster admin":
		key := wire.PersonKey{Fingerprint: ganetitest.DescribeLine(input).Fingerprint}
		w.state.People = append(w.state.People, wire.Person{Name: args[len(args)-1], SSH: []wire.PersonKey{key}})
		return "", nil
	case "cluster grants":
		return "", nil
	case "api record":
		return "", w.storeRecord(wire.GanetiAdoption{Mode: cluster.GanetiMode(args[2]), UUID: args[3]})
	}
	return "", errors.New("unknown command")
}

func (w *world) found(m *ganetitest.Machine, args []string) error {
	if w.status[m.Name].State == stateMember || !slices.Contains(args, "--recovery-recipient=age1recipient") || !slices.Contains(args, "192.0.2.1") {
		return errors.New("init is refused")
	}
	w.state.Info = wire.Info{Name: cluster.Name(args[2]), UUID: ownUUID, Master: m.Name, PoolSize: 5, ModifySSHSetup: true, Rolekey: wire.RolekeyInfo{
		SSHReach: cluster.ReachCandidates, SSHLeaseSeconds: 86400, RecoveryKeys: 1, FeatureLevel: cluster.MinFeatureLevel, RAPIMayPromote: true,
	}}
	w.admit(m.Name)
	return w.modify(args)
}

// admit adds a member, and fills the pool.
func (w *world) admit(name cluster.Name) {
	w.state.Nodes = slices.DeleteFunc(w.state.Nodes, func(n wire.Node) bool { return n.Name == name })
	w.state.Nodes = append(w.state.Nodes, wire.Node{Name: name, Joined: true, MasterCapable: true, MasterCandidate: len(w.state.Nodes) < w.state.Info.PoolSize})
	w.status[name] = rpc.LocalStatusReply{State: stateMember, Cluster: ownUUID, Name: name}
}

func (w *world) modify(options []string) error {
	info := &w.state.Info
	for _, option := range options {
		switch name, value, _ := strings.Cut(option, "="); {
		case name == "--ssh-reach" && w.state.Record.Mode != "" && (value == "none") != (w.state.Record.Mode == cluster.GanetiPeopleOnly):
			return errors.New("the reach contradicts the record")
		case name == "--ssh-reach":
			info.Rolekey.SSHReach = cluster.SSHReach(value)
		case option == "--ssh-lease=30d":
			info.Rolekey.SSHLeaseSeconds = 30 * 86400
		case option == "--candidate-pool-size=1":
			info.PoolSize = 1
		case option == "--ssh-setup=yes":
			info.ModifySSHSetup = true
		case option == "--failover-by=voters":
			info.Rolekey.FailoverBy = cluster.FailoverByVoters
		}
	}
	return nil
}

func (w *world) storeRecord(a wire.GanetiAdoption) error {
	info, reach := w.state.Info, cluster.ReachNone
	if a.Mode == cluster.GanetiFull {
		reach = cluster.ReachCandidates
	}
	if info.PoolSize != 1 || info.Rolekey.FailoverBy == cluster.FailoverByMaster || !info.ModifySSHSetup || w.state.Record.Mode == "" && info.Rolekey.SSHReach != reach {
		return errors.New("the settings contradict the record")
	}
	w.state.Record.GanetiAdoption = a
	return nil
}

func (w *world) copyRoles(config string) error {
	var cfg ganeti.Config
	if err := json.Unmarshal([]byte(config), &cfg); err != nil || w.state.Record.Mode == "" {
		return errors.Join(err, errors.New("not adopted"))
	}
	for _, n := range cfg.Nodes {
		if member := w.findMember(n.Name); member != nil {
			member.MasterCandidate = n.Candidate && !(&snapshot{state: w.state}).isHeld(n.Name)
		}
	}
	if !w.findMember(w.state.Info.Master).MasterCandidate {
		w.state.Info.Master = cfg.Master
	}
	return nil
}

// The methods of Master are calls of a machine, so that FailFrom counts them.

func (w *world) ReadState(ctx context.Context, _ ganeti.Config) (State, error) {
	if _, err := runRolekey(ctx, w.node(1), nil, "api", "state"); err != nil {
		return State{}, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.state
	s.Nodes, s.People = slices.Clone(s.Nodes), slices.Clone(s.People)
	return s, nil
}

func (w *world) StoreAdoption(ctx context.Context, cfg ganeti.Config, mode cluster.GanetiMode) error {
	_, err := runRolekey(ctx, w.node(1), nil, "api", "record", string(mode), cfg.UUID)
	return err
}

func (w *world) CopyRoles(ctx context.Context, cfg ganeti.Config) ([]string, error) {
	text, err := encode(cfg)
	if err == nil {
		_, err = runRolekey(ctx, w.node(1), []byte(text), "api", "roles")
	}
	return nil, err
}

func (w *world) StoreReport(ctx context.Context, _ ganeti.Config) error {
	_, err := runRolekey(ctx, w.node(1), nil, "api", "report")
	return err
}
