package release

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/ganetitest"
)

//testsum:norace thousands of goroutines in virtual time can crash the detector

var (
	node1, node2, node3 = ganetitest.NameNode(1), ganetitest.NameNode(2), ganetitest.NameNode(3)
	node4, node5        = ganetitest.NameNode(4), ganetitest.NameNode(5)
	emergencyLine       = ganetitest.MakeKey("emergency") + " emergency"
)

// world is a Ganeti and a Rolekey cluster on the same machines. It implements Cluster. Each call of that
// is also a call of a machine, so that FailFrom reaches it.
type world struct {
	*ganetitest.Cluster
	t          *testing.T
	record     wire.Ganeti
	hasSSH     bool // --ssh-reach=candidates
	expired    bool // the SSH lease
	noMajority bool
	pending    []cluster.Name
	strangers  []cluster.Name
	locked     bool
	answer     error
	printed    strings.Builder
	// beforeFlag runs before each SetModifySSHSetup.
	beforeFlag func()
}

// newWorld returns four nodes with three candidates, which have joined Rolekey and are not adopted.
func newWorld(t *testing.T) *world {
	w := &world{Cluster: ganetitest.NewCluster(4, 3), t: t}
	for _, m := range w.listAll() {
		m.Facts.Member, m.Authorized = "rolekey", append(m.Authorized, emergencyLine)
	}
	w.RolekeyOffersKey = func(on cluster.Name) bool { return w.hasSSH && w.Machine(on).Facts.Member != "" }
	w.RolekeyAdmits = func(from, to cluster.Name) bool {
		return !w.expired && w.RolekeyOffersKey(from) && w.RolekeyOffersKey(to) && w.findNode(from).Candidate
	}
	w.Rolekey = func(m *ganetitest.Machine, _ []byte, args []string) ganeti.Result {
		if strings.TrimSuffix(strings.Join(args, " "), " --json") != "noded leave --yes-do-it" {
			return ganeti.Result{Code: 1, Stderr: "unknown command"}
		}
		w.Change(func() { m.Facts.Member = "" })
		return ganeti.Result{}
	}
	return w
}

// newAdoptedWorld returns a full adoption, since which node3 was demoted, and node5 added as a candidate.
func newAdoptedWorld(t *testing.T) *world {
	w := newWorld(t)
	w.setMode(cluster.GanetiFull)
	w.hasSSH, w.Config.ModifySSHSetup = true, false
	added := w.AddNode(5, true)
	added.Facts.Member, added.Authorized = "rolekey", []string{emergencyLine}
	for _, m := range w.listAll() {
		m.Retired = slices.DeleteFunc(m.Authorized, func(line string) bool { return line == emergencyLine })
		m.Authorized, m.Pinned, m.Facts.Installed = []string{emergencyLine}, true, cluster.GanetiFull
	}
	w.findNode(node3).Candidate = false
	return w
}

func (w *world) setMode(mode cluster.GanetiMode) {
	w.record.GanetiAdoption = wire.GanetiAdoption{Mode: mode, UUID: w.Config.UUID}
}

func (w *world) listAll() (all []*ganetitest.Machine) {
	for _, n := range w.Config.Nodes {
		all = append(all, w.Machine(n.Name))
	}
	return all
}

func (w *world) findNode(name cluster.Name) *ganeti.Node {
	return &w.Config.Nodes[slices.IndexFunc(w.Config.Nodes, func(n ganeti.Node) bool { return n.Name == name })]
}

func (w *world) callMaster(ctx context.Context) error {
	if _, err := w.Machine(node1).ReadConfig(ctx); err != nil || !w.noMajority {
		return err
	}
	return errNoMajority
}

func (w *world) ReadRecord(ctx context.Context) (wire.Ganeti, error) {
	if err := w.callMaster(ctx); err != nil {
		return wire.Ganeti{}, err
	}
	return w.record, nil
}

func (w *world) ListMembers(ctx context.Context) (nodes []wire.Node, err error) {
	for _, n := range w.Config.Nodes {
		nodes = append(nodes, wire.Node{Name: n.Name, MasterCandidate: n.Candidate, MasterCapable: n.MasterCapable})
	}
	for _, name := range w.strangers {
		nodes = append(nodes, wire.Node{Name: name})
	}
	return nodes, w.callMaster(ctx)
}

func (w *world) ListAccess(ctx context.Context) (people, grants []string, err error) {
	return []string{"alice", "bob"}, []string{"etcd"}, w.callMaster(ctx)
}

func (w *world) StopSSH(ctx context.Context, record wire.Ganeti) ([]cluster.Name, error) {
	if err := w.callMaster(ctx); err != nil {
		return nil, err
	}
	if record.Mode != "" {
		w.setMode(cluster.GanetiPeopleOnly)
	}
	if err := w.callMaster(ctx); err != nil {
		return nil, err
	}
	w.hasSSH = false
	return w.pending, w.callMaster(ctx)
}

func (w *world) EndAdoption(ctx context.Context) error {
	if err := w.callMaster(ctx); err != nil {
		return err
	}
	w.record = wire.Ganeti{}
	return w.callMaster(ctx)
}

// master is Ganeti's master, whose jobs cannot end while the lock is held.
type master struct {
	*ganetitest.Machine
	w *world
}

func (m master) SetModifySSHSetup(ctx context.Context, value bool) error {
	if m.w.locked {
		return errors.New("a job of Ganeti waits for the lock")
	}
	if m.w.beforeFlag != nil {
		m.w.beforeFlag()
	}
	return m.Machine.SetModifySSHSetup(ctx, value)
}

func (w *world) buildEnv() Env {
	return Env{
		Self: node1, Local: master{w.Machine(node1), w},
		Connect: func(ganeti.Config) map[cluster.Name]ganeti.Machine { return w.ListMachines() },
		Dial:    func(ganeti.Config) Cluster { return w },
		Lock: func(context.Context) (func(), error) {
			if w.locked {
				return nil, errors.New("the lock is held")
			}
			w.locked = true
			return func() { w.locked = false }, nil
		},
		Confirm: func(string) error { return w.answer },
		Print:   func(format string, args ...any) { fmt.Fprintf(&w.printed, format+"\n", args...) },
	}
}

func (w *world) run(opts Options) ([]Open, error) { return Run(w.t.Context(), w.buildEnv(), opts) }

// finish runs a release that must leave nothing open.
func (w *world) finish(opts Options) {
	w.t.Helper()
	if open, err := w.run(opts); err != nil || len(open) > 0 {
		w.t.Fatalf("open: %v, error: %v\n%s", open, err, &w.printed)
	}
}

// requireOpen runs a release that must name exactly this node, or the cluster.
func (w *world) requireOpen(opts Options, node cluster.Name, text string) {
	w.t.Helper()
	open, err := w.run(opts)
	if err != nil || len(open) != 1 || open[0].Node != node || !strings.Contains(open[0].Text, text) {
		w.t.Fatalf("open: %v, error: %v; want %q for %q", open, err, text, node)
	}
}

func (w *world) requireError(text string) {
	w.t.Helper()
	if _, err := w.run(Options{}); err == nil || !strings.Contains(err.Error(), text) {
		w.t.Fatalf("error: %v; want %q", err, text)
	}
}

func (w *world) requirePrinted(texts ...string) {
	w.t.Helper()
	for _, text := range texts {
		if !strings.Contains(w.printed.String(), text) {
			w.t.Errorf("%q is not in:\n%s", text, &w.printed)
		}
	}
}

// requireOnlyCalls fails if the machines got a call beside these and those that read.
func (w *world) requireOnlyCalls(methods ...string) {
	w.t.Helper()
	for _, c := range w.ListCalls() {
		if !slices.Contains(append(methods, "Inspect", "ReadConfig"), c.Method) {
			w.t.Fatalf("unexpected call %v", c)
		}
	}
}

func (w *world) requireLogins() {
	w.t.Helper()
	if broken := w.ListBrokenLogins(); len(broken) > 0 {
		w.t.Fatalf("Ganeti's ssh fails: %v", broken)
	}
}

// requireGanetiKeys checks what Ganeti's verify does, and that no other key of a node is authorized.
func (w *world) requireGanetiKeys() {
	w.t.Helper()
	w.requireLogins()
	for _, m := range w.listAll() {
		want := []string{emergencyLine}
		for _, n := range w.Config.Nodes {
			key := w.Machine(n.Name).RootKey
			if n.Candidate || n.Name == m.Name {
				want = append(want, key)
			}
			if m.Listed[n.UUID] != key || len(m.Listed) != len(w.Config.Nodes) {
				w.t.Fatalf("ganeti_pub_keys of %s: %v", m.Name, m.Listed)
			}
		}
		if !slices.Equal(slices.Sorted(slices.Values(m.Authorized)), slices.Sorted(slices.Values(want))) {
			w.t.Fatalf("%s authorizes %q, want %q", m.Name, m.Authorized, want)
		}
		if !slices.Equal(m.KnownHosts, w.Machine(node1).KnownHosts) || !w.Config.ModifySSHSetup {
			w.t.Fatalf("known_hosts of %s: %q; flag: %t", m.Name, m.KnownHosts, w.Config.ModifySSHSetup)
		}
	}
}

func (w *world) requireReleased(opts Options) {
	w.t.Helper()
	w.requireGanetiKeys()
	for _, m := range w.listAll() {
		if m.Facts.Installed != "" || m.Pinned || m.OffersOwnKey || (m.Facts.Member == "") != opts.Leave {
			w.t.Fatalf("%s is not clean: %+v", m.Name, m)
		}
	}
	if !opts.Leave && (w.hasSSH || w.record.Mode != "") || w.locked {
		w.t.Fatalf("SSH: %t, mode: %q, lock: %t", w.hasSSH, w.record.Mode, w.locked)
	}
}

// requireRevocable fails if a key of Rolekey's works and a demotion in Ganeti would not revoke it.
func (w *world) requireRevocable() {
	w.t.Helper()
	if w.RolekeyOffersKey(node1) && (w.record.Mode == "" || w.Machine(node1).Facts.Installed == "") {
		w.t.Fatalf("Rolekey's keys work without sync: mode %q", w.record.Mode)
	}
}
