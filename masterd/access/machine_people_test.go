package access

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

const keyOf4InMap = "node4 ssh-key  machine-key listed"

// storeMachineKey records that root on each of the given nodes has the key of a name, and no other.
func (w *world) storeMachineKey(name string, nodes ...int) {
	all := map[cluster.NodeID]remaining.RootKeys{}
	for _, i := range nodes {
		all[statetest.ID(i)] = remaining.RootKeys{Files: map[string]string{makeFingerprint(name): "/id"}, Complete: true}
	}
	w.Do(state.KindRevocationsConfirm, state.RevocationsConfirm{RootKeys: all})
}

// wantMachineEntries checks the entries about machine keys, and returns them.
func (w *world) wantMachineEntries(t *testing.T, when, want string) remaining.List {
	t.Helper()
	list := slices.DeleteFunc(w.list(), func(e remaining.Entry) bool { return e.Reason != remaining.MachineKey })
	if got := summarize(list); got != want {
		t.Fatalf("%s: got %q, want %q", when, got, want)
	}
	return list
}

func (w *world) dismissEntry(e remaining.Entry) {
	w.Do(state.KindRemainingDismiss, state.RemainingDismiss{IDs: []string{e.ID}})
}

func (w *world) drainNode(i int, isDrained bool) { w.setFlags(i, state.FlagPatch{Drained: &isDrained}) }

// removeNode removes node i, and keeps the reports of the other nodes.
func (w *world) removeNode(i int) {
	w.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(i)})
}

// summarizeLoss returns the last line of the command that takes the role of node i away.
func (w *world) summarizeLoss(i int) string {
	proof := ProveLoss(w.observe(), Loss{Node: statetest.ID(i), Name: statetest.Name(i)})
	return strings.ReplaceAll(proof.Findings.SelectCode(remaining.CodeSummary)[0].Text, ".lab.test", "")
}

func TestG4MachineHasKeyOfAdministrator(t *testing.T) {
	losses := map[string]func(*world){
		"drained":  func(w *world) { w.drainNode(4, true) },
		"offline":  func(w *world) { w.setFlags(4, state.FlagPatch{Offline: new(true)}) },
		"removed":  (*world).removeLastNode,
		"replaced": func(w *world) { w.readd(4, 9) },
		"demoted": func(w *world) {
			w.Promote(4)
			w.setFlags(4, state.FlagPatch{MasterCandidate: new(false)})
		},
	}

	for name, lose := range losses {
		w := newWorld(t, cluster.FeatureLevel)
		w.storeMachineKey("bob", 4)
		w.wantMachineEntries(t, "in service", "")

		lose(w)
		w.hear(1, 2, 3)
		w.wantMachineEntries(t, name, keyOf4InMap)
		if name != "replaced" && !strings.Contains(w.summarizeLoss(4), ": possible on node1, node2, node3") {
			t.Errorf("%s: got %q, want the three other nodes", name, w.summarizeLoss(4))
		}

		w.changeMaster()
		w.wantMachineEntries(t, name+", new master", keyOf4InMap)
		w.take("bob")
		w.wantMachineEntries(t, name+", key revoked", "")
		w.give("carol", func(a *state.Admin) { a.SSH = []cluster.SSHKey{makeKey("bob")} })
		w.dismissEntry(w.wantMachineEntries(t, name+", key granted after the loss", keyOf4InMap)[0])
		w.wantMachineEntries(t, name+", dismissed", "")
	}
}

func TestKeyOfAdministratorMustAdmitMachine(t *testing.T) {
	w := newWorld(t, cluster.FeatureLevel)
	w.storeMachineKey("bob", 4)
	w.drainNode(4, true)

	from := func(nodes ...int) func(*state.Admin) {
		return func(a *state.Admin) {
			for _, i := range nodes {
				a.FromNodes = append(a.FromNodes, statetest.ID(i))
			}
		}
	}
	network := func(p netip.Prefix) func(*state.Admin) {
		return func(a *state.Admin) { a.From = []netip.Prefix{p.Masked()} }
	}
	own, other := statetest.Node(4).Addresses[0], statetest.Node(2).Addresses[0]

	for name, c := range map[string]struct {
		edit        func(*state.Admin)
		want        string
		isUncertain bool
	}{
		"its node":               {from(2, 4), keyOf4InMap, false},
		"another node":           {from(2), "", false},
		"its address":            {network(netip.PrefixFrom(own, own.BitLen())), keyOf4InMap, false},
		"its network":            {network(netip.PrefixFrom(own, 8)), keyOf4InMap, false},
		"another node's address": {network(netip.PrefixFrom(other, other.BitLen())), "", false},
		"an unknown network":     {network(netip.MustParsePrefix("203.0.113.0/24")), keyOf4InMap, true},
	} {
		w.give("bob", c.edit)
		for _, e := range w.wantMachineEntries(t, name, c.want) {
			if strings.Contains(e.Detail, "none of the machine's known addresses") != c.isUncertain {
				t.Errorf("%s: got %q; want a doubt: %t", name, e.Detail, c.isUncertain)
			}
		}
	}

	w.give("bob", from(4))
	w.readd(4, 9)
	w.wantMachineEntries(t, "--from names the successor", "")

	w.give("bob", func(a *state.Admin) { a.Until = w.Now.Add(day) })
	w.wantMachineEntries(t, "before the expiry", keyOf4InMap+" ends")
	w.Now = w.Now.Add(2 * day)
	w.wantMachineEntries(t, "after the expiry", "")
}

func TestKeyOfAdministratorOpensOnlyItsScope(t *testing.T) {
	w := newScopedWorld(t)
	open := w.S.ListOpenNodes(w.S.Admin("dana"), w.Now)
	w.storeMachineKey("dana", 3)
	w.setFlags(3, state.FlagPatch{MasterCandidate: new(false)})
	if e := w.wantMachineEntries(t, "outside the scope", "node3 ssh-key  machine-key listed")[0]; len(e.Nodes) != len(open) {
		t.Errorf("got the nodes %v, want the %d of the scope", e.Nodes, len(open))
	}

	w.Promote(3)
	w.give("dana", func(a *state.Admin) {
		a.Recipient = ""
		a.Scope = &state.Scope{Nodes: []cluster.NodeID{statetest.ID(4)}}
	})
	w.storeMachineKey("dana", 4)
	w.drainNode(4, true)
	w.wantMachineEntries(t, "the scope has only the machine itself", "")
}

func TestRemedyTakesOnlyTheMachinesKey(t *testing.T) {
	w := newWorld(t, cluster.FeatureLevel)
	w.storeMachineKey("bob", 4)
	w.drainNode(4, true)
	modify := "gnt-cluster admin modify bob --remove-ssh-key " + makeFingerprint("bob")

	for name, c := range map[string]struct {
		admin state.Admin
		want  string
	}{
		"a recipient key": {state.Admin{Recipient: "bob's"}, modify},
		"a second key":    {state.Admin{SSH: []cluster.SSHKey{makeKey("laptop")}}, modify},
		"nothing else":    {state.Admin{}, "gnt-cluster admin remove bob"},
	} {
		w.give("bob", func(a *state.Admin) {
			a.SSH = append(a.SSH, c.admin.SSH...)
			a.Recipient = c.admin.Recipient
		})
		if got := w.wantMachineEntries(t, name, keyOf4InMap)[0].Remedies[0].Command; got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestReadersDoNotLearnWhoseKeyAMachineHas(t *testing.T) {
	w := newWorld(t, cluster.FeatureLevel)
	w.storeMachineKey("bob", 4)
	w.drainNode(4, true)
	list := w.wantMachineEntries(t, "drained", keyOf4InMap)

	var stored remaining.List // as a job keeps it
	text, _ := json.Marshal(list)
	if err := json.Unmarshal(text, &stored); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprintf("%#v", slices.Concat(list, stored).HidePeople()); strings.Contains(got, "bob") {
		t.Errorf("a reader gets %s", got)
	}
}

func TestG4RevokedKeyOfPersonIsAlsoTheMachines(t *testing.T) {
	w := newWorld(t, cluster.FeatureLevel)
	w.storeMachineKey("bob", 4)
	w.take("bob")
	w.drainNode(4, true)
	w.hear(2, 3, 4)
	w.report(1, reportLine(rpc.RootKey{Key: makeKey("bob")}))

	if got := w.summarizeLoss(4); !strings.Contains(got, ": possible on node1") {
		t.Errorf("got %q, want node1", got)
	}
}

func TestG4ForcedCommandMayBeTheOnlyLogin(t *testing.T) {
	w := newWorld(t, cluster.FeatureLevel)
	w.storeMachineKey("machine", 4)
	w.drainNode(4, true)

	r := reportLine(rpc.RootKey{Key: makeKey("machine"), Options: []string{"command"}})
	r.RootKeys.NoLogin = "PermitRootLogin forced-commands-only"
	w.report(1, r)
	w.wantMachineEntries(t, "a line with a command", "node4 ssh-key node1 machine-key listed")
}

func TestDismissedLineCoversItsConnections(t *testing.T) {
	const connection = "node4 connection node1 machine-key listed"
	key := makeFingerprint("machine")
	toRoot := reportConnections(rpc.SSHConnection{PID: 70, Key: key})
	toRoot.Search = &rpc.KeySearch{}
	inFile := rpc.AccountKey{Account: "deploy", File: "/f", Privilege: "sudo"}
	toDeploy := rpc.AccountKey{Account: "deploy", Privilege: "sudo"}

	for name, c := range map[string]struct {
		line, connected, elsewhere rpc.AccessReport
		isManaged                  bool
	}{
		"root's line":    {line: reportLine(rpc.RootKey{Key: makeKey("machine")}), connected: toRoot, elsewhere: reportMachineKeyIn(toDeploy)},
		"deploy's line":  {line: reportMachineKeyIn(inFile), connected: reportMachineKeyIn(inFile, toDeploy), elsewhere: toRoot},
		"Rolekey's line": {connected: toRoot, elsewhere: reportMachineKeyIn(toDeploy), isManaged: true},
	} {
		w := newWorld(t, cluster.FeatureLevel)
		w.storeMachineKey("machine", 4)
		line := "node4 ssh-key node1 machine-key listed"
		if c.isManaged {
			w.give("machine")
			line = keyOf4InMap
		}

		w.drainNode(4, true)
		w.report(1, c.line)
		w.dismissEntry(w.wantMachineEntries(t, name, line)[0])
		w.report(1, c.connected)
		w.wantMachineEntries(t, name+", its account", "")
		w.report(1, c.elsewhere)
		w.wantMachineEntries(t, name+", another account", connection)

		w.report(1, c.connected)
		if !c.isManaged {
			w.report(2, toRoot)
			w.wantMachineEntries(t, name+", another node", "node4 connection node2 machine-key listed")
		}

		w.removeNode(4)
		if got := summarize(w.list()); !strings.Contains(got, connection) {
			t.Errorf("%s, after a removal: got %q, want the connection again", name, got)
		}
	}
}

func TestDismissedLineCoversConnectionsOfEarlierReports(t *testing.T) {
	w := newWorld(t, cluster.FeatureLevel)
	w.storeMachineKey("machine", 4)
	w.drainNode(4, true)

	r := reportLine(rpc.RootKey{Key: makeKey("machine")})
	r.Logins = reportConnections(rpc.SSHConnection{PID: 70, Key: makeFingerprint("machine")}).Logins
	w.report(1, r)
	w.confirm()
	w.changeMaster()

	list := w.list()
	isLine := func(e remaining.Entry) bool {
		return e.Reason == remaining.MachineKey && e.Credential == remaining.SSHKey
	}
	w.dismissEntry(list[slices.IndexFunc(list, isLine)])
	w.wantMachineEntries(t, "node 1 has not reported to this master", "")
}
