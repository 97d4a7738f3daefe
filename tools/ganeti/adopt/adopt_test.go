package adopt

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/textform"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/suite"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/ganetitest"
)

func TestAdoptionTakesThePlannedSteps(t *testing.T) {
	for name, prepare := range starts {
		for _, mode := range []cluster.GanetiMode{full, peopleOnly} {
			t.Run(fmt.Sprint(name, "/", mode), func(t *testing.T) {
				w := startWorld(t, prepare)
				mark, commands := len(w.ListCalls()), len(w.commands)
				p := w.plan(w.newAdopter(mode))
				if changes := w.listChanges(mark); len(p.Problems)+len(changes) > 0 || len(w.commands) > commands {
					t.Fatalf("problems %v, changes %v %v", p.Problems, changes, w.commands)
				}
				if r := w.adopt(mode); len(r.Steps) != len(p.Steps) || len(r.Open) > 0 {
					t.Errorf("planned %q\ndid %q, open %q", p.Steps, r.Steps, r.Open)
				}
				w.wantAdopted(mode)
			})
		}
	}
}

func TestFailureAtEveryCall(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	for name, prepare := range starts {
		for _, mode := range []cluster.GanetiMode{full, peopleOnly} {
			t.Run(fmt.Sprint(name, "/", mode), func(t *testing.T) {
				for n := 1; failAt(t, prepare, mode, n, false); n++ {
					failAt(t, prepare, mode, n, true)
				}
			})
		}
	}
}

// failAt reports whether the adoption has an n-th call.
func failAt(t *testing.T, prepare func(*world), mode cluster.GanetiMode, n int, late bool) bool {
	w := startWorld(t, prepare)
	mark := len(w.ListCalls())
	w.FailFrom(n, late)
	_, err := w.newAdopter(mode).Apply(t.Context())
	if reached := len(w.ListCalls())-mark >= n; reached != (err != nil) || err != nil && strings.Contains(err.Error(), tokenPrefix) {
		t.Fatalf("call %d of %d fails, and the error is %v", n, len(w.ListCalls())-mark, err)
	}
	w.wantWorkingGaneti()
	w.FailFrom(0, false)
	w.adopt(mode)
	w.wantAdopted(mode)
	return err != nil
}

// watchedMachine calls a function before each call that ends one of the longer phases.
type watchedMachine struct {
	ganeti.Machine
	watch func(method string)
}

func (m watchedMachine) ReadConfig(ctx context.Context) (ganeti.Config, error) {
	m.watch("ReadConfig")
	return m.Machine.ReadConfig(ctx)
}

func (m watchedMachine) SetModifySSHSetup(ctx context.Context, value bool) error {
	m.watch("SetModifySSHSetup")
	return m.Machine.SetModifySSHSetup(ctx, value)
}

func TestGanetiChangesMeanwhile(t *testing.T) {
	for name, change := range map[string]func(*world){
		"roles": func(w *world) { w.setRole(2, false); w.setRole(4, true) },
		"new node": func(w *world) {
			if w.Config.ModifySSHSetup { // afterwards, a node joins Rolekey first
				m := w.AddNode(5, true)
				m.Authorized = append(m.Authorized, personKey)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			for at, calls := 1, 1; at <= calls; at++ {
				w := newWorld(t, 4)
				a := w.newAdopter(full)
				calls = 0
				a.Local = watchedMachine{a.Local, func(string) {
					if calls++; calls == at {
						w.Change(func() { change(w) })
					}
				}}
				if _, err := a.Apply(t.Context()); err != nil {
					t.Fatalf("change at %d: %v", at, err)
				}
				w.wantAdopted(full)
			}
		})
	}
}

func TestFlagIsSetWithoutTheLockAndAfterTheHooks(t *testing.T) {
	w := newWorld(t, 4)
	a, seen := w.newAdopter(full), false
	a.Local = watchedMachine{a.Local, func(method string) {
		if method == "SetModifySSHSetup" {
			if seen = true; w.locked || w.node(4).Facts.Installed != full || len(w.node(4).Retired) > 0 {
				t.Errorf("locked %t, %+v", w.locked, w.node(4))
			}
		}
	}}
	if _, err := a.Apply(t.Context()); err != nil || !seen {
		t.Fatal(err, seen)
	}
}

func TestSecondRunChangesNothing(t *testing.T) {
	for _, mode := range []cluster.GanetiMode{full, peopleOnly} {
		w := newWorld(t, 4)
		a := w.newAdopter(mode)
		a.Admin = &Admin{"alice", []byte(personKey), []string{ganetitest.DescribeLine(personKey).Fingerprint}}
		if _, err := a.Apply(t.Context()); err != nil || len(w.state.People) != 1 {
			t.Fatal(err, w.state.People)
		}
		w.state.Info.Rolekey.SSHLeaseSeconds = 3600 // root's choice stays
		mark, commands := len(w.ListCalls()), len(w.commands)
		p := w.plan(a)
		r, err := a.Apply(t.Context())
		if err != nil || len(p.Steps)+len(p.Problems)+len(r.Steps)+len(w.listChanges(mark)) > 0 || len(w.commands) > commands || r.SSHLeaseSeconds != 3600 {
			t.Errorf("%s: %v, %+v, %+v, %v, %q", mode, err, p, r, w.listChanges(mark), w.commands[commands:])
		}
	}
}

func TestSecondRunRepairs(t *testing.T) {
	w := newWorld(t, 4)
	w.adopt(full)
	w.node(2).Authorized = append(w.node(2).Authorized, w.node(1).RootKey)
	w.node(3).Pinned, w.node(4).Facts.Installed, w.Config.ModifySSHSetup = false, "", true
	w.adopt(full)
	w.wantAdopted(full)
}

func TestRepairKeepsADemotionOfRoot(t *testing.T) {
	w := newWorld(t, 4)
	w.adopt(full)
	w.findMember(nameNode(3)).MasterCandidate, w.state.Record.Nodes = false, []wire.GanetiNode{{Name: nameNode(3), Held: true}}
	w.node(2).Authorized = append(w.node(2).Authorized, w.node(3).RootKey)
	w.adopt(full)
	if w.findMember(nameNode(3)).MasterCandidate || len(w.node(2).Authorized) != 1 {
		t.Errorf("%+v, %q", w.findMember(nameNode(3)), w.node(2).Authorized)
	}
}

func TestPeopleOnlyLeavesGanetiAlone(t *testing.T) {
	w := newWorld(t, 4)
	w.node(2).Authorized = slices.DeleteFunc(w.node(2).Authorized, func(line string) bool { return line == personKey })
	w.adopt(peopleOnly)
	for _, c := range w.listChanges(0) {
		if c.Method != "PrepareJoin" && c.Method != "Install" {
			t.Errorf("%v", c)
		}
	}
}

func TestFailedProofRetiresNothing(t *testing.T) {
	for _, first := range []cluster.GanetiMode{"", peopleOnly} {
		w := newWorld(t, 4)
		if first != "" {
			w.adopt(first)
		}
		w.blocked = nameNode(4)
		_, err := w.newAdopter(full).Apply(t.Context())
		var refused *RefusedError
		if !errors.As(err, &refused) || len(refused.Problems) != 3 || !strings.Contains(err.Error(), "node2.example.com: it cannot log in to node4") {
			t.Fatalf("error %v", err)
		}
		w.wantWorkingGaneti()
		if m := w.node(2); !w.Config.ModifySSHSetup || len(m.Retired) > 0 || m.Pinned || m.Facts.Installed != first {
			t.Errorf("flag %t, %+v", w.Config.ModifySSHSetup, m)
		}
		w.blocked = ""
		w.adopt(full)
		w.wantAdopted(full)
	}
}

func TestClusterWhoseKeysOpenNodesKeepsThem(t *testing.T) {
	w := newWorld(t, 4)
	w.mustFound()
	for i := 2; i <= 4; i++ {
		w.admit(nameNode(i))
	}
	w.adopt(full)
	w.wantAdopted(full)
	if all := strings.Join(w.commands, "\n"); strings.Contains(all, "--ssh-reach=none") {
		t.Errorf("the keys were taken away:\n%s", all)
	}
}

func TestNodesJoinInParallel(t *testing.T) {
	w := newWorld(t, 8)
	var waiting atomic.Int32
	all := make(chan struct{})
	w.before = func(command string) string {
		if strings.HasPrefix(command, "noded join") {
			if waiting.Add(1) == 7 {
				close(all)
			}
			<-all
		}
		return ""
	}
	w.adopt(full)
	w.wantAdopted(full)
}

func TestOnlyTheFirstCandidatesAreConfirmed(t *testing.T) {
	const confirm = "cluster grants confirm node1.example.com node2.example.com node3.example.com"
	w := newWorld(t, 4)
	w.before = func(command string) string {
		if strings.HasPrefix(command, "cluster init") {
			w.Change(func() { w.setRole(4, true) })
		}
		return ""
	}
	if w.adopt(full); !slices.Contains(w.commands, confirm) {
		t.Errorf("%q", w.commands)
	}
	w.release()
	w.commands, w.state.Grants.Text = nil, "[grant.db]"
	if w.adopt(full); strings.Contains(strings.Join(w.commands, "\n"), "confirm") {
		t.Errorf("a cluster with grants: %q", w.commands)
	}
}

func TestVerifyDecidesTheResult(t *testing.T) {
	w := newWorld(t, 3)
	w.verify = verifyReport{
		Errors:   []textform.VerifyRow{{Code: "ENODETIME", Object: "node", Name: "node2", Text: "the clock is wrong", Remedy: "set it"}},
		Warnings: []textform.VerifyRow{{Code: "EX", Text: "odd"}},
	}
	if r := w.adopt(full); !slices.Equal(r.Open, []string{"ENODETIME node2: the clock is wrong; remedy: set it"}) || !slices.Equal(r.Warnings, []string{"EX: odd"}) {
		t.Errorf("%+v", r)
	}
	w.verify = verifyReport{}
	if _, err := w.newAdopter(full).Apply(t.Context()); err == nil {
		t.Error("a verify without a result has passed")
	}
}

func TestNodesGetGanetisAddressesAndPorts(t *testing.T) {
	w := newWorld(t, 3)
	w.Config.Nodes[0].Secondary = netip.MustParseAddr("198.51.100.1")
	w.Config.Nodes[1].Secondary, w.Config.Nodes[1].SSHPort = netip.MustParseAddr("198.51.100.2"), 2222
	w.adopt(peopleOnly)
	for _, want := range []string{
		"--address 192.0.2.1 --address 198.51.100.1 ",
		"ssh_port=2222 --address 192.0.2.2 --address 198.51.100.2\n",
		"--node-name node2.example.com --address 192.0.2.2 --address 198.51.100.2\n",
		"--node-name node3.example.com --address 192.0.2.3\n",
	} {
		if all := strings.Join(w.commands, "\n"); !strings.Contains(all, want) {
			t.Errorf("no %q in:\n%s", want, all)
		}
	}
}
