package access

import (
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

const day = 24 * time.Hour

// world is a cluster with the candidates 1 to 3 and the regular node 4, and a master's knowledge.
type world struct {
	*statetest.Lab
	heard map[cluster.NodeID]Node
}

func newWorld(tb statetest.TB, level int) *world {
	w := &world{statetest.New(tb), map[cluster.NodeID]Node{}}
	w.Do(state.KindFeatureLevel, state.FeatureLevel{Level: level})
	for i := 2; i <= 4; i++ {
		w.Add(i)
	}
	w.Promote(2)
	w.Promote(3)
	w.give("alice")
	w.give("bob")
	w.hear(1, 2, 3, 4)
	return w
}

func makeKey(name string) cluster.SSHKey { return statetest.SSHKey(1, name) }

func makeFingerprint(name string) string { return sshkeys.Fingerprint(makeKey(name)) }

func (w *world) give(name string, edits ...func(*state.Admin)) {
	a := state.Admin{Name: name, SSH: []cluster.SSHKey{makeKey(name)}, Recipient: "recipient of " + name}
	for _, edit := range edits {
		edit(&a)
	}
	w.Do(state.KindAdmin, state.AdminChange{Name: name, Set: &a})
}

func (w *world) take(name string) { w.Do(state.KindAdmin, state.AdminChange{Name: name}) }

func (w *world) setFlags(i int, f state.FlagPatch) {
	w.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), Flags: &f})
}

func (w *world) renewKey(i, generation int) {
	keys := []cluster.SSHKey{statetest.SSHKey(i, fmt.Sprint("renewed ", generation))}
	w.Do(state.KindSSHKeys, state.SSHKeysChange{Lists: []state.NodeSSHKeys{{Node: statetest.ID(i), SSH: keys, Lost: true}}})
}

// hear lets nodes acknowledge the newest map and report nothing.
func (w *world) hear(nodes ...int) {
	for _, i := range nodes {
		w.report(i, rpc.AccessReport{})
	}
}

// report lets a node acknowledge the newest map and send a report.
func (w *world) report(i int, r rpc.AccessReport) {
	w.edit(i, func(n *Node) {
		r.Version = w.S.Head().Version
		n.Ack, n.Enforces, n.Answers, n.Problem = rpc.MapAck{Version: r.Version, Durable: true, SSHUntil: w.Now.Add(day)}, true, true, ""
		report := NewReport(*n, r, w.Now)
		if node := w.S.Node(statetest.ID(i)); node != nil {
			report.Earlier = MakeReportedAccessFunc(w.observe())(node, *n)
		}
		n.Report, n.Generation = report, w.S.Lock.Generation
		n.KeyFiles = nil
	})
}

func (w *world) edit(i int, change func(*Node)) {
	n := w.heard[statetest.ID(i)]
	change(&n)
	w.heard[statetest.ID(i)] = n
}

// readKeyFiles gives the master root's key files on a node, as verify and "admin found" do.
func (w *world) readKeyFiles(i int, r rpc.RootKeysReply) {
	w.edit(i, func(n *Node) { n.KeyFiles = LimitKeyFiles(r) })
}

// readd lets node i join again at the address of another number, or at its own.
func (w *world) readd(i, address int) {
	record, n := w.Record(i), statetest.Node(address)
	n.Record = record.ID
	n.Node, n.Name = record.Node, record.Name
	n.Incarnation = w.S.NextIncarnation(n.Node)
	w.Do(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: record})
	w.Do(state.KindNodeAdmit, n)

	w.heard[remaining.DeriveMachineID(n.Node, n.Incarnation-1)] = w.heard[n.Node]
	delete(w.heard, n.Node)
}

func (w *world) silence(i int) { w.edit(i, func(n *Node) { n.Answers = false }) }

func (w *world) observe() Input {
	in := Input{State: w.S, Revocations: w.S.ListRevocations(), Nodes: w.heard, Now: w.Now}
	in.RootKeys = map[cluster.NodeID]RootKeys{}
	for id, keys := range in.Revocations.RootKeys {
		in.RootKeys[id] = RootKeys(keys)
	}
	return in
}

// confirm commits what the master would, and checks that nothing is left to commit then.
func (w *world) confirm() {
	if c, ok := w.planConfirmation(); ok {
		w.Do(state.KindRevocationsConfirm, c)
		if again, ok := w.planConfirmation(); ok {
			w.TB.Fatalf("after %+v the master confirms %+v", c, again)
		}
	}
}

// planConfirmation leaves out what the state's feature level cannot store. So a world at a low level has
// the state that an earlier release has left.
func (w *world) planConfirmation() (state.RevocationsConfirm, bool) {
	c, ok := PlanConfirmation(w.observe())
	level := w.S.FeatureLevel
	if level >= remaining.LevelReportedAccess {
		return c, ok
	}

	c.ReportedAccess = nil
	if level < remaining.LevelMachines {
		c.RootKeys = nil
	}
	return c, level >= state.LevelVerbatim && len(c.RootKeys)+len(c.Cleared)+len(c.Locked)+len(c.Erased) > 0
}

// changeMaster forgets what the nodes said, and continues from a snapshot.
func (w *world) changeMaster() {
	text, err := state.EncodeSnapshot(w.S)
	if err != nil {
		w.TB.Fatalf("%v", err)
	}
	s, err := state.DecodeSnapshot(text)
	if err != nil || !reflect.DeepEqual(s.Revocations, w.S.Revocations) {
		w.TB.Fatalf("a snapshot changes the record %+v: %v", w.S.Revocations, err)
	}
	w.S, w.heard = s, map[cluster.NodeID]Node{}
}

func (w *world) list() remaining.List { return ListRemaining(w.observe()) }

func (w *world) dismissAll() {
	var c state.RemainingDismiss
	for _, e := range w.list() {
		c.IDs = append(append(c.IDs, e.ID), e.Parts...)
	}
	w.Do(state.KindRemainingDismiss, c)
}

// summarize returns "holder credential node reason severity" for each entry, and "ends" after it
// if the entry ends by itself.
func summarize(list remaining.List) string {
	var lines []string
	for _, e := range list {
		line := fmt.Sprint(e.Holder.Name, " ", e.Credential, " ", e.Node, " ", e.Reason, " ", e.Severity)
		if e.Until != nil {
			line += " ends"
		}
		lines = append(lines, strings.ReplaceAll(line, ".lab.test", ""))
	}
	return strings.Join(lines, "; ")
}

func reportLine(k rpc.RootKey) rpc.AccessReport {
	return rpc.AccessReport{RootKeys: rpc.RootKeysReply{Keys: []rpc.RootKey{k}}}
}

func reportConnections(list ...rpc.SSHConnection) rpc.AccessReport {
	for i := range list {
		list[i].From = netip.MustParseAddrPort("192.0.2.1:50000")
	}
	return rpc.AccessReport{Logins: rpc.LoginsReport{Connections: list}}
}
