package verify

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

const allPairs = `{"error_codes":true,"all_pairs":true,"failing_logins":true}`

// TestEveryPairHasItsTurn: one candidate logs in to each node, but never to itself. The next
// run uses another candidate, so in the end each candidate has tested each node.
func TestEveryPairHasItsTurn(t *testing.T) {
	f := newField(t)
	c := &check{ask: f, s: f.lab.S, held: f.held, answers: map[cluster.NodeID]rpc.NodeState{}}
	for id, a := range f.answers {
		if !f.lab.S.Node(id).Flags.Offline {
			c.answers[id] = *a
		}
	}
	seen := map[[2]*state.Node]bool{}
	last := map[*state.Node]*state.Node{}
	for runCount := range 6 { // a multiple of 2 and of 3
		to := map[*state.Node]int{}
		for _, l := range c.planLogins(runCount) {
			if to[l.to]++; l.from == l.to || last[l.to] == l.from {
				t.Errorf("turn %d: %s logs in to %s", runCount, l.from.Name, l.to.Name)
			}
			seen[[2]*state.Node{l.from, l.to}], last[l.to] = true, l.from
		}
		for _, n := range c.listAnswering() {
			if to[n] != 1 {
				t.Errorf("turn %d: %d logins to %s", runCount, to[n], n.Name)
			}
		}
	}
	if c.opts.AllPairs = true; len(seen) != 12 || len(c.planLogins(7)) != 12 {
		t.Errorf("%d pairs, and %d with all pairs", len(seen), len(c.planLogins(7)))
	}
}

// TestFaultIsToldOnce: a fault is reported once, for the node that has it, whichever candidate
// finds it.
func TestFaultIsToldOnce(t *testing.T) {
	const denied = "log in: ssh: handshake failed: ssh: unable to authenticate"
	n := statetest.ID
	fails := func(problem string, between func(from, to cluster.NodeID) bool) func(*field) {
		return func(f *field) {
			f.logins = func(from, to cluster.NodeID) string {
				return map[bool]string{true: problem}[between(from, to)]
			}
		}
	}
	to4 := func(_, to cluster.NodeID) bool { return to == n(4) }
	for _, c := range []struct {
		name         string
		spoil        func(f *field)
		node         string
		text, remedy string
	}{
		{
			"sshd is dead", fails("connect: connection refused", to4),
			"node4", "ssh communication with node 'node4.lab.test': connect: connection refused", "to see why, on node4.lab.test: journalctl",
		},
		{
			"the master's sshd is dead", fails("connect: connection refused", func(_, to cluster.NodeID) bool { return to == n(1) }),
			"node1", "ssh communication with node 'node1.lab.test'", "to see why, on node1.lab.test: ",
		},
		{
			"no command runs", fails("root can log in, and no command runs: the login printed nothing", to4),
			"node4", "root can log in, and no command runs", "on node4.lab.test: chage -l root",
		},
		{
			"sshd is too slow", fails("sshd answers too slowly: authentication had not finished after 30s", to4),
			"node4", "sshd answers too slowly", "on node4.lab.test: uptime",
		},
		{"sshd's settings are the cause", func(f *field) {
			fails(denied, to4)(f)
			f.at(4).BlockFaults = refuseLogins("PermitRootLogin no")
		}, "node4", "PermitRootLogin no", ""},
		{"sshd closes the connection of whom it refuses", func(f *field) {
			fails("log in: ssh: handshake failed: EOF", to4)(f)
			f.at(4).BlockFaults = refuseLogins("PermitRootLogin forced-commands-only")
		}, "node4", "PermitRootLogin forced", ""},
		{"sshd lets in and runs nothing", func(f *field) {
			fails("root can log in, and no command runs: rejected", to4)(f)
			f.at(4).BlockFaults = fault.List{{Code: fault.NoCommand, Text: "MaxSessions 0"}}
		}, "node4", "MaxSessions 0", ""},
		{"a missing line is the cause", func(f *field) {
			fails(denied, func(from, to cluster.NodeID) bool { return from == n(2) && to == n(4) })(f)
			f.at(4).Authorized = slices.Clone(f.at(4).Authorized)
			f.at(4).Authorized = slices.DeleteFunc(f.at(4).Authorized, func(k cluster.SSHKey) bool { return slices.ContainsFunc(f.node(2).Keys.SSH, k.Equal) })
		}, "node4", "A SSH key of master candidate 'node2.lab.test'", "gnt-cluster verify --repair"},
		{"a line that lets its key not in is the cause", func(f *field) {
			fails(denied, func(from, to cluster.NodeID) bool { return from == n(2) && to == n(4) })(f)
			f.facts = map[cluster.NodeID]rpc.NodeFacts{n(4): f.told(rpc.NodeFacts{Shut: []rpc.ShutKey{{Node: n(2), Address: f.node(2).Addresses[0], Why: "its line has expired"}}})}
		}, "node4", "does not accept the SSH key of node2.lab.test from", "gnt-cluster verify --repair"},
		{"one candidate alone meets a ForceCommand", func(f *field) {
			fails("root can log in, and no command runs: the login printed nothing", func(from, to cluster.NodeID) bool { return from == n(3) && to == n(4) })(f)
			f.at(4).SSHVerdicts = []rpc.SSHVerdict{{Node: n(1)}, {Node: n(2)}, {Node: n(3), Forced: "ForceCommand /bin/x (sshd_config:7)"}}
		}, "node4", "no command runs: the login printed nothing; sshd there has ForceCommand /bin/x (sshd_config:7) (node3.lab.test tried)", "on node4.lab.test: chage"},
		{"sshd takes any key", func(f *field) { f.takesAll = map[cluster.NodeID]bool{n(4): true} }, "node4", "with a key that nobody authorized", "on node4.lab.test: sshd -T"},
		{"one may log in, and can nowhere", func(f *field) {
			f.lab.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{SSHReach: new(cluster.ReachMaster)}})
			f.publish()
			fails("connect: no route", func(_, _ cluster.NodeID) bool { return true })(f)
		}, "node1", "ssh communication with nodes 'node2.lab.test', 'node3.lab.test', 'node4.lab.test', 'node6.lab.test'", "on node1.lab.test: "},
	} {
		for range 3 { // in every run
			f := newField(t)
			c.spoil(f)
			ok, got := f.run()
			if ok || len(got) != 1 || !strings.HasPrefix(got[0], "  - ERROR:ENODESSH:node:"+c.node+".lab.test:") || !strings.Contains(got[0], c.text) ||
				!strings.HasPrefix(f.report.Findings[0].Row.Remedy, c.remedy) {
				t.Errorf("%s: %q, %+v", c.name, got, f.report.Findings)
			}
		}
	}
}

// TestOneCandidateIsAtFault: if only one candidate cannot log in, that is reported once, for
// this candidate.
func TestOneCandidateIsAtFault(t *testing.T) {
	f := newField(t)
	f.opts = allPairs
	f.logins = func(from, _ cluster.NodeID) string {
		return map[bool]string{true: "connect: no route"}[from == statetest.ID(2)]
	}
	if _, got := f.run(); len(got) != 1 || !strings.HasPrefix(got[0], "  - ERROR:ENODESSH:node:node2.lab.test:ssh communication with nodes 'node1.lab.test', 'node3.lab.test', ") {
		t.Errorf("%q", got)
	}
}

// TestSlowMachines: late answers count like others. They end no further attempts, and are not
// taken for a firewall or for a fault of the node that gives them.
func TestSlowMachines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slow = rpc.MaxSSHProbeTime - time.Second
		f := newField(t)
		f.opts = allPairs
		f.loginsAt = func(from cluster.NodeID, _ rpc.SSHTarget) string {
			time.Sleep(slow)
			return map[bool]string{true: "log in: ssh: unable to authenticate"}[from == statetest.ID(2)]
		}
		if _, got := f.run(); len(got) != 1 || !strings.HasPrefix(got[0], "  - ERROR:ENODESSH:node:node2.lab.test:") {
			t.Errorf("%q", got)
		}
		f.strangers = func(cluster.NodeID, *rpc.ProbeReply) error { time.Sleep(slow); return nil }
		p := &peerProbe{from: f.node(4), to: f.node(6), login: true}
		if got := (&check{ask: f}).runProbe(t.Context(), p); got != (verdict{}) {
			t.Errorf("after a late refusal: %+v", got)
		}
	})
}
