package verify

import (
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestG1RefusalsAreProven: each kind of attempt finds a node that accepts what it must
// refuse, and the report blames only that node.
func TestG1RefusalsAreProven(t *testing.T) {
	f := newField(t)
	f.gullible = map[cluster.NodeID]bool{statetest.ID(4): true}
	ok, got := f.run()
	var want []string
	for _, what := range []string{"a certificate that the CA has just signed but the map does not list", "a forged candidate map", "an old candidate map"} {
		want = append(want, "  - ERROR:ENODEGATE:node:node4.lab.test:it accepted "+what)
	}
	if ok || !slices.Equal(got, want) {
		t.Errorf("%t, %q", ok, got)
	}
}

func TestStrangers(t *testing.T) {
	for what, c := range map[string]struct {
		do   func(r *rpc.ProbeReply) error
		want string // start of the only line
	}{
		"served": {
			func(r *rpc.ProbeReply) error { r.Calls[0].Identity = rpc.ProbeServed; return nil },
			"ERROR:ENODEGATE:node:TARGET:node 'node4.lab.test' says that it could read what only a candidate may read, although it is no master candidate; the master's own attempts there were refused",
		},
		"served without a certificate": {
			func(r *rpc.ProbeReply) error { r.Calls[0].Nothing = rpc.ProbeServed; return nil },
			"ERROR:ENODEGATE:node:TARGET:node 'node4.lab.test' says that it could read what only a candidate may read, without a certificate;",
		},
		"another code": {
			func(r *rpc.ProbeReply) error { r.Calls[0].Identity = cluster.CodeInternal; return nil },
			"ERROR:ENODEGATE:node:TARGET:node 'node4.lab.test' says that it was refused, although it is no master candidate, with 'internal' instead of 'not_in_map'",
		},
		"cut off": {func(r *rpc.ProbeReply) error {
			r.Calls[0].Identity, r.Calls[0].Error = cluster.CodeUnavailable, "no route\nto host"
			return nil
		}, ""},
		"no sshd": {func(r *rpc.ProbeReply) error { r.Logins[0].Outcome = rpc.LoginCutOff; return nil }, ""},
		"busy": {func(r *rpc.ProbeReply) error {
			r.Calls[0].Identity, r.Calls[0].Error = cluster.CodeBusy, "no\nroom"
			return nil
		}, "WARNING:ENODERPC:node:node4.lab.test:could not test what node 'TARGET' refuses: no room"},
		"let in": {
			func(r *rpc.ProbeReply) error { r.Logins[0].Outcome = rpc.LoginAdmitted; return nil },
			"ERROR:ENODESSH:node:TARGET:node 'node4.lab.test' says that it could log in here as root with a key that nobody authorized",
		},
		"undecided": {
			func(r *rpc.ProbeReply) error {
				r.Logins[0] = rpc.ProbedLogin{Node: r.Logins[0].Node, Error: "EOF"}
				return nil
			},
			"WARNING:ENODESSH:node:node4.lab.test:could not test what node 'TARGET' refuses: EOF",
		},
		"short answer": {
			func(r *rpc.ProbeReply) error { r.Calls = nil; return nil },
			"WARNING:ENODERPC:node:node4.lab.test:could not test what node 'TARGET' refuses: there was no attempt",
		},
		"broken": {
			func(*rpc.ProbeReply) error { return errors.New("disk\nfull") },
			"WARNING:ENODERPC:node:node4.lab.test:could not test what node 'TARGET' refuses: disk full",
		},
	} {
		f := newField(t)
		f.opts = allPairs
		f.strangers = func(from cluster.NodeID, r *rpc.ProbeReply) error {
			if from != statetest.ID(4) {
				return nil
			}
			return c.do(r)
		}
		ok, got := f.run()
		most := 4 // the other nodes that answer
		if c.want == "" {
			most = 0 // firewalls may do this
		}
		if len(got) != most || ok != !strings.HasPrefix(c.want, "ERROR") {
			t.Errorf("%s: %t, %q", what, ok, got)
		}
		for _, line := range got {
			pattern, suffix, _ := strings.Cut(c.want, "TARGET")
			if !strings.HasPrefix(line, "  - "+pattern+"node") && suffix != "" || !strings.Contains(line, suffix) || strings.Contains(line, "TARGET") {
				t.Errorf("%s: %q, want %q", what, line, c.want)
			}
		}
	}
}

// TestAccusationsAreSomebodysWord: the report says whether the master's own attempts
// confirm a node's claim about another. The remedy blames neither node.
func TestAccusationsAreSomebodysWord(t *testing.T) {
	for _, gullible := range []bool{false, true} {
		f := newField(t)
		f.opts = `{"all_pairs":true}`
		f.gullible = map[cluster.NodeID]bool{statetest.ID(6): gullible}
		f.strangers = func(from cluster.NodeID, r *rpc.ProbeReply) error {
			if from == statetest.ID(4) && r.Calls[0].Node == statetest.ID(6) {
				r.Calls[0].Identity = rpc.ProbeServed
			}
			return nil
		}
		f.run()
		want := map[bool]string{false: "; the master's own attempts there were refused", true: "; the master's own attempts there were not refused either"}[gullible]
		if first := f.report.Findings[0]; !strings.HasPrefix(first.Row.Text, "node 'node4.lab.test' says that it could read") || !strings.HasSuffix(first.Row.Text, want) ||
			!strings.HasPrefix(first.Row.Remedy, "either node6.lab.test or node4.lab.test is compromised or defective") {
			t.Errorf("%s: %s", first.Row.Text, first.Row.Remedy)
		}
	}
}

// TestEarlierRefusalsAreTold: a refusal in an earlier run counts as not checked.
func TestEarlierRefusalsAreTold(t *testing.T) {
	f := newField(t)
	f.opts = allPairs
	f.strangers = func(from cluster.NodeID, r *rpc.ProbeReply) error {
		if from == statetest.ID(4) {
			r.Logins[0].AgeSeconds = 3
		}
		return nil
	}
	ok, got := f.run()
	told := slices.ContainsFunc(f.lines, func(l string) bool {
		return strings.HasPrefix(l, "  - NOTICE: Not checked: 4 logins that must fail.")
	})
	if !ok || len(got) > 0 || !told {
		t.Errorf("%t, %q", ok, f.lines)
	}
}

// TestStrangersHaveTwoTargets: at every time, each regular node tests two others, or all with
// --all-pairs, but never itself.
func TestStrangersHaveTwoTargets(t *testing.T) {
	f := newField(t)
	for i := range 20 {
		for _, all := range []bool{false, true} {
			c := &check{ask: f, s: f.lab.S, held: f.held, now: f.lab.Now.Add(time.Duration(i) * 15 * time.Second), answers: map[cluster.NodeID]rpc.NodeState{}}
			c.opts.AllPairs = all
			for id, a := range f.answers {
				c.answers[id] = *a
			}
			seen := map[[2]cluster.NodeID]bool{}
			for _, p := range c.planProbes() {
				pair := [2]cluster.NodeID{p.from.UUID, p.to.UUID}
				if p.from == p.to || seen[pair] || c.held.Candidate(p.from.UUID) != nil {
					t.Errorf("%s tries %s", p.from.Name, p.to.Name)
				}
				seen[pair] = true
			}
			if want := map[bool]int{false: 4, true: 8}[all]; len(seen) != want {
				t.Errorf("%d pairs, want %d", len(seen), want)
			}
		}
	}
}

// TestFurtherAddresses: if candidates cannot use an address, there is a warning. Addresses of
// a family that no candidate has are not tested.
func TestFurtherAddresses(t *testing.T) {
	for _, four := range []bool{true, false} {
		f := newField(t)
		second := netip.MustParseAddr("2001:db8::4")
		if four {
			second = netip.MustParseAddr("192.0.2.44")
		}
		f.change(func(s *state.State) {
			n := *f.node(4)
			n.Addresses = append(slices.Clone(n.Addresses), second)
			s.Nodes = map[cluster.NodeID]*state.Node{}
			for id, o := range f.lab.S.Nodes {
				s.Nodes[id] = o
			}
			s.Nodes[n.UUID] = &n
		})
		var asked atomic.Int32
		f.loginsAt = func(_ cluster.NodeID, to rpc.SSHTarget) string {
			if to.Address != second {
				return ""
			}
			asked.Add(1)
			return "connection refused"
		}
		ok, got := f.run()
		if want := map[bool]int{true: 1, false: 0}[four]; !ok || int(asked.Load()) != want || len(got) != want {
			t.Errorf("%s: %t, asked %d times, %q", second, ok, asked.Load(), got)
		}
		if len(got) > 0 && !strings.HasPrefix(got[0], "  - WARNING:ENODESSH:node:node4.lab.test:at its further address 192.0.2.44: ssh communication with node 'node4.lab.test'") {
			t.Errorf("%q", got[0])
		}
	}
}

// TestDeadNodeCostsOneTimeout: a dead machine, or one whose sshd hangs, delays verify by one
// time limit, however many nodes test it.
func TestDeadNodeCostsOneTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newField(t)
		delete(f.answers, statetest.ID(4))
		f.late = func(id cluster.NodeID, a *rpc.NodeState) { // a change is spreading, so verify asks again
			if id == statetest.ID(6) {
				a.Version = cluster.Version{Epoch: 1, Version: 1}
			}
		}
		began := time.Now()
		ok, got := f.run()
		if took := time.Since(began); took > askTimeout+recheckTries*recheckPause {
			t.Errorf("a dead node cost %s", took)
		}
		if ok || !slices.ContainsFunc(got, func(l string) bool { return strings.Contains(l, "ENODERPC:node:node4.lab.test:while contacting node") }) {
			t.Errorf("%q", got)
		}
		f = newField(t)
		f.loginsAt = func(_ cluster.NodeID, to rpc.SSHTarget) string {
			if to.Node != statetest.ID(6) {
				return ""
			}
			time.Sleep(askTimeout)
			return "i/o timeout"
		}
		f.opts = allPairs
		f.strangers = func(_ cluster.NodeID, r *rpc.ProbeReply) error { // that also test it
			if len(r.Logins) > 0 && r.Logins[0].Node == statetest.ID(6) {
				time.Sleep(askTimeout)
				r.Logins[0].Outcome = rpc.LoginUndecided
			}
			return nil
		}
		began = time.Now()
		_, got = f.run()
		if took := time.Since(began); took > askTimeout {
			t.Errorf("a sshd that hangs cost %s", took)
		}
		if len(got) != 1 {
			t.Errorf("%q", got)
		}
	})
}

// TestBrokenSSHDIsToldOnce: if an sshd refuses all candidates, the report does not repeat that
// logins with unknown keys could not be tested there. For other sshds it says so.
func TestBrokenSSHDIsToldOnce(t *testing.T) {
	undecided := func(_ cluster.NodeID, r *rpc.ProbeReply) error {
		for i := range r.Logins {
			r.Logins[i].Outcome, r.Logins[i].Error = rpc.LoginUndecided, "its sshd takes no public keys from root"
		}
		return nil
	}
	f := newField(t)
	f.opts, f.strangers = allPairs, undecided
	if ok, got := f.run(); !ok || len(got) != 8 || !strings.Contains(got[0], "WARNING:ENODESSH:node:node4.lab.test:could not test") {
		t.Errorf("%t, %q", ok, got)
	}
	f = newField(t)
	f.opts, f.strangers = allPairs, undecided
	f.logins = func(cluster.NodeID, cluster.NodeID) string { return "its host key is not in the roster" }
	ok, got := f.run()
	if ok || len(got) != 5 || slices.ContainsFunc(got, func(l string) bool { return strings.Contains(l, "could not test") }) {
		t.Errorf("%t, %q", ok, got)
	}
	if strings.Contains(f.report.Findings[0].Row.Remedy, "restart ssh") || !strings.Contains(f.report.Findings[0].Row.Remedy, "accept-host-keys") {
		t.Errorf("what to do about another host key: %s", f.report.Findings[0].Row.Remedy)
	}
}

// TestTimeOfTheWayIsNotSkew: the time that question and answer need is not reported as a
// clock difference.
func TestTimeOfTheWayIsNotSkew(t *testing.T) {
	for _, c := range []struct {
		off  time.Duration // of the node's clock when it answers, in the middle of the call
		want string
	}{
		{0, ""},
		{1900 * time.Millisecond, ""},
		{3900 * time.Millisecond, ""}, // 1.9 s after the answer
		{4200 * time.Millisecond, "diverges by at least 2.2s from master node"}, // the clock certainly differs by this much
		{-3900 * time.Millisecond, ""},
		{-4200 * time.Millisecond, "diverges by at least 2.2s from master node"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newField(t)
			began := time.Now()
			now := func() time.Time { return f.lab.Now.Add(time.Since(began)) }
			f.late = func(id cluster.NodeID, a *rpc.NodeState) {
				a.Time = now()
				if id == statetest.ID(4) {
					time.Sleep(2 * time.Second)
					a.Time = now().Add(c.off)
					time.Sleep(2 * time.Second)
				}
			}
			var bad []string
			_, err := Run(t.Context(), f, func() (*state.State, *candmap.Verified) { return f.lab.S, f.held }, json.RawMessage(`{}`), now, func(line string) {
				if strings.HasPrefix(line, "  - ERROR") || strings.HasPrefix(line, "  - WARNING") {
					bad = append(bad, line)
				}
			})
			if got := strings.Join(bad, "\n"); err != nil || (c.want == "") != (got == "") || !strings.Contains(got, c.want) {
				t.Errorf("off by %s: %q, %v", c.off, got, err)
			}
		})
	}
}

func TestUnknownCodeIsRefused(t *testing.T) {
	f := newField(t)
	for _, code := range append(wire.ReportedVerifyCodes, "ENODESETUP", "EINSTANCEPOLICY") {
		if err := checkCodes([]string{code}); err != nil {
			t.Errorf("%s: %v", code, err)
		}
	}
	_, err := Run(t.Context(), f, func() (*state.State, *candmap.Verified) { return f.lab.S, f.held }, json.RawMessage(`{"ignore_errors":["ENODETIMES"]}`),
		func() time.Time { return f.lab.Now }, func(line string) { t.Errorf("told %q", line) })
	var p *roles.PrereqError
	if !errors.As(err, &p) || p.Class != roles.WrongInput || !strings.HasPrefix(p.Msg, "invalid choice: 'ENODETIMES' (choose from ECLUSTERCERT, ") {
		t.Errorf("%v", err)
	}
}

func TestVerboseNamesNodes(t *testing.T) {
	f := newField(t)
	f.opts = `{"verbose":true}`
	f.run()
	at := slices.Index(f.lines, "* Verifying node status")
	want := []string{
		"* Verifying node node1.lab.test (master)", "* Verifying node node2.lab.test (master candidate)", "* Verifying node node3.lab.test (master candidate)",
		"* Verifying node node4.lab.test (regular)", "* Skipping offline node node5.lab.test", "* Verifying node node6.lab.test (drained)",
	}
	if got := f.lines[at+1 : at+7]; !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}

func TestSummary(t *testing.T) {
	f := newField(t)
	f.at(4).Time, f.at(6).Time, f.at(6).PrivateKey = f.lab.Now.Add(time.Hour), f.lab.Now.Add(time.Hour), true
	f.run()
	got := f.lines[slices.Index(f.lines, "* Summary")+1:]
	if len(got) != 3 || got[0] != "  2 errors." ||
		!strings.HasPrefix(got[1], "  Worst: node node6.lab.test: Node 'node6.lab.test' is not a master candidate, but has root's private cluster key") ||
		!strings.HasPrefix(got[2], "  What to do: gnt-cluster verify --repair") {
		t.Errorf("%q", got)
	}
}

// TestG3ForgedMapIsWorthless: the forged map of the probe is not signed by any real key.
func TestG3ForgedMapIsWorthless(t *testing.T) {
	f := newField(t)
	env, err := forgeMap(f.held, f.lab.Now)
	if err != nil {
		t.Fatal(err)
	}
	var keys []candmap.SigningKey
	for _, c := range f.held.Candidates {
		keys = append(keys, c.Signing)
	}
	if n := env.Signers(keys); n != 0 {
		t.Errorf("%d real signatures", n)
	}
	if _, err := candmap.Follow(f.held, env); cluster.CodeOf(err) != cluster.CodeBadSignature {
		t.Errorf("a node says %v", err)
	}
	m, err := candmap.DecodeMap(env.Payload)
	if err != nil || !slices.EqualFunc(m.Candidates, f.held.Candidates, func(a, b candmap.Candidate) bool { return a.UUID == b.UUID && slices.Equal(a.Client, b.Client) }) {
		t.Errorf("it would grant something: %v", err)
	}
}
