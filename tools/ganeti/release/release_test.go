package release

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/ganetitest"
)

func TestKeysFollowTheCurrentRoles(t *testing.T) {
	w := newAdoptedWorld(t)
	w.findNode(node4).MasterCapable = false
	w.finish(Options{})
	w.requireReleased(Options{})
	w.requirePrinted("Proved 15 logins")
	w.finish(Options{})
	w.requirePrinted("Nothing is adopted here")
}

func TestReleaseExplainsThePool(t *testing.T) {
	for _, opts := range []Options{{}, {DryRun: true}} {
		w := newAdoptedWorld(t)
		w.findNode(node4).MasterCapable = false
		w.finish(opts)
		w.requirePrinted("roles no longer follow Ganeti")
		w.requirePrinted("rolekey cluster modify --candidate-pool-size=3")
		w.requirePrinted("demoted them in Rolekey: " + string(node3) + "\n")
	}
}

func TestKilledAtEveryCall(t *testing.T) {
	for _, opts := range []Options{{}, {Leave: true}} {
		whole := newAdoptedWorld(t)
		whole.finish(opts)
		for n := range 2 * len(whole.ListCalls()) {
			t.Run(fmt.Sprintf("leave=%t/call=%d/late=%t", opts.Leave, n/2+1, n%2 == 1), func(t *testing.T) {
				w := newAdoptedWorld(t)
				w.FailFrom(n/2+1, n%2 == 1)
				if open, err := w.run(opts); err == nil && len(open) == 0 {
					t.Fatal("the failure is not reported")
				}
				w.FailFrom(0, false)
				w.requireLogins()
				w.requireRevocable()
				w.finish(opts)
				w.requireReleased(opts)
			})
		}
	}
}

func TestDemotionBetweenTwoRuns(t *testing.T) {
	for n := 1; ; n++ {
		w := newAdoptedWorld(t)
		w.FailFrom(n, true)
		_, _ = w.run(Options{})
		if w.FailFrom(0, false); w.Config.ModifySSHSetup { // from here on Ganeti removes keys itself
			return
		}
		w.findNode(node2).Candidate = false
		w.Config.Nodes = slices.DeleteFunc(w.Config.Nodes, func(n ganeti.Node) bool { return n.Name == node5 })
		w.finish(Options{})
		w.requireReleased(Options{})
	}
}

func TestRolesChangeDuringTheRun(t *testing.T) {
	w := newAdoptedWorld(t)
	w.beforeFlag = func() {
		w.beforeFlag = nil
		w.findNode(node2).Candidate, w.findNode(node4).Candidate = false, true
		w.Config.Nodes = slices.DeleteFunc(w.Config.Nodes, func(n ganeti.Node) bool { return n.Name == node5 })
		added := w.AddNode(6, false)
		added.Facts.Member, added.Authorized = "rolekey", []string{emergencyLine}
	}
	w.finish(Options{})
	w.requireReleased(Options{})
}

func TestRolesNeverSettle(t *testing.T) {
	w := newAdoptedWorld(t)
	w.beforeFlag = func() { w.findNode(node4).Candidate = !w.findNode(node4).Candidate }
	w.requireError("changed in each of 5 attempts")
	w.requireRevocable()
}

func TestFailedLoginTurnsNothingOff(t *testing.T) {
	w := newAdoptedWorld(t)
	env := w.buildEnv()
	env.Connect = func(ganeti.Config) map[cluster.Name]ganeti.Machine {
		all := w.ListMachines()
		all[node4] = forgetfulMachine{all[node4]}
		return all
	}
	_, err := Run(t.Context(), env, Options{})
	fmt.Fprint(&w.printed, err)
	w.requirePrinted("node5.example.com to node4.example.com: \"Permission denied")
	w.requireOnlyCalls("EnsureKeys", "RestoreKeys", "ProveLogins")
	if !w.hasSSH || w.record.Mode != cluster.GanetiFull {
		t.Error("Rolekey's part was turned off")
	}
}

// forgetfulMachine is a machine whose sshd does not read the restored keys.
type forgetfulMachine struct{ ganeti.Machine }

func (forgetfulMachine) RestoreKeys(context.Context, ganeti.Restoration) error { return nil }

func TestMissingNodeIsNamed(t *testing.T) {
	for _, opts := range []Options{{}, {Leave: true}} {
		w := newAdoptedWorld(t)
		w.Machine(node2).Down, w.findNode(node2).Offline = true, true
		w.requireOpen(opts, node2, "offline in Ganeti")
		w.requireLogins()
		m := w.Machine(node4)
		if !w.hasSSH || !w.Config.ModifySSHSetup || m.Facts.Member == "" || slices.Contains(m.Authorized, w.Machine(node2).RootKey) {
			t.Fatalf("SSH: %t, flag: %t, node4: %+v", w.hasSSH, w.Config.ModifySSHSetup, m)
		}
		if m.Listed[w.findNode(node2).UUID] != w.Machine(node2).RootKey {
			t.Error("the missing node has lost its entry in ganeti_pub_keys")
		}
		w.Machine(node2).Down = false
		w.finish(opts)
		w.requireReleased(opts)
	}
}

func TestWithoutMajorityAndLease(t *testing.T) {
	for _, next := range []Options{{}, {Leave: true}} {
		w := newAdoptedWorld(t)
		w.noMajority, w.expired = true, true
		w.requireOpen(Options{}, "", "no majority")
		w.requireGanetiKeys()
		w.requireRevocable()
		w.noMajority = next.Leave
		w.finish(next)
		w.requireReleased(next)
	}
}

func TestUnconfirmedSettingKeepsTheOfferedKey(t *testing.T) {
	w := newAdoptedWorld(t)
	w.pending = []cluster.Name{node2}
	w.requireOpen(Options{}, node2, "has not confirmed")
	if !w.Machine(node2).OffersOwnKey || w.record.Mode == "" {
		t.Fatal("the release went on")
	}
	w.pending = []cluster.Name{"removed.example.com"}
	w.requireOpen(Options{}, "removed.example.com", "has not confirmed")
	w.requireReleased(Options{})
}

func TestPeopleOnlyChangesNothingOfGanetis(t *testing.T) {
	w := newWorld(t)
	w.setMode(cluster.GanetiPeopleOnly)
	w.Config.ModifySSHSetup = false // as after gnt-cluster init --no-ssh-init
	for _, m := range w.listAll() {
		m.Facts.Installed = cluster.GanetiPeopleOnly
	}
	w.finish(Options{})
	w.requireOnlyCalls("Uninstall", "OfferOwnKey")
	if w.record.Mode != "" || w.Machine(node4).Facts.Installed != "" {
		t.Error("the adoption has not ended")
	}
}

func TestInterruptedAdoptions(t *testing.T) {
	steps := []func(*world){
		func(w *world) { w.Machine(node2).OffersOwnKey = true },
		func(w *world) {
			for _, m := range w.listAll() {
				m.OffersOwnKey = true
			}
			w.hasSSH = true
		},
		func(w *world) { w.setMode(cluster.GanetiFull); w.Machine(node3).Pinned = true },
		func(w *world) { w.Config.ModifySSHSetup, w.findNode(node3).Candidate = false, false },
		func(w *world) { w.Machine(node4).Authorized = []string{emergencyLine} },
	}
	for last := range steps {
		w := newWorld(t)
		for _, step := range steps[:last+1] {
			step(w)
		}
		w.finish(Options{})
		w.requireReleased(Options{})
	}
}

func TestRefusals(t *testing.T) {
	for text, change := range map[string]func(*world){
		"please connect to node 'node2":     func(w *world) { w.Config.Master = node2 },
		"says that Ganeti's master is":      func(w *world) { w.Machine(node4).Facts.Master = node2 },
		"configuration on this node is old": func(w *world) { w.record.Serial = w.Config.Serial + 1 },
		"has adopted the Ganeti cluster":    func(w *world) { w.record.UUID = "other" },
		"has lost its role in Rolekey":      func(w *world) { w.record.Nodes = []wire.GanetiNode{{Name: node2, Held: true}} },
		"no other node answers": func(w *world) {
			for _, m := range w.listAll()[1:] {
				m.Down = true
			}
		},
	} {
		t.Run(text, func(t *testing.T) {
			w := newAdoptedWorld(t)
			change(w)
			w.requireError(text)
			w.requireOnlyCalls()
		})
	}
}

func TestRestoredConfiguration(t *testing.T) {
	w := newAdoptedWorld(t)
	w.record.Serial = w.Config.Serial + 10
	for _, name := range []cluster.Name{node1, node2, node5} {
		w.record.Nodes = append(w.record.Nodes, wire.GanetiNode{Name: name, Role: cluster.GanetiCandidate})
	}
	w.findNode(node3).Candidate = true
	w.requireError("node3.example.com is a candidate only in the old one")
	w.findNode(node3).Candidate = false
	w.finish(Options{})
	w.requireReleased(Options{})
}

func TestOlderConfigurationHidesNoDemotion(t *testing.T) {
	w := newAdoptedWorld(t)
	s := snapshot{cfg: w.Config, record: w.record}
	s.record.Serial = s.cfg.Serial + 1
	for held, want := range map[bool]int{false: 1, true: 0} {
		s.record.Nodes = []wire.GanetiNode{{Name: node3, Role: cluster.GanetiCandidate, Held: held}}
		if got := s.listUncopied(); len(got) != want {
			t.Errorf("held %t: %v", held, got)
		}
	}
}

func TestClonedKeyIsRefused(t *testing.T) {
	w := newAdoptedWorld(t)
	w.Machine(node4).RootKey = w.Machine(node2).RootKey
	w.Machine(node1).Facts.Record = ganeti.Record{KeysBy: ganeti.ManagedByGaneti}.MakeSuccessor(w.Config, time.Now())
	w.requireError("node2.example.com, node4.example.com share root's key")
	w.requireOnlyCalls()
}

func TestLineWithOptionsStays(t *testing.T) {
	w := newAdoptedWorld(t)
	line := `command="backup" ` + w.Machine(node4).RootKey
	w.Machine(node2).Authorized = append(w.Machine(node2).Authorized, line)
	w.finish(Options{})
	if !slices.Contains(w.Machine(node2).Authorized, line) {
		t.Error("the administrator's line is gone")
	}
}

func TestDryRunChangesNothing(t *testing.T) {
	w := newAdoptedWorld(t)
	w.answer = errors.New("a dry run must not ask")
	w.finish(Options{DryRun: true})
	w.finish(Options{DryRun: true, Leave: true})
	w.requireOnlyCalls()
	w.requirePrinted("node3.example.com: its key opens only itself", "node5.example.com: its new key opens all nodes", "alice, bob")
	if !w.hasSSH || w.record.Mode != cluster.GanetiFull {
		t.Error("Rolekey's part was turned off")
	}
}

func TestLeaveNamesTheLossesAndAsks(t *testing.T) {
	w := newAdoptedWorld(t)
	w.answer = errors.New("declined")
	w.Machine(node4).Authorized = []string{`from="192.0.2.9" ` + ganetitest.MakeKey("limited")}
	if _, err := w.run(Options{Leave: true}); !errors.Is(err, w.answer) {
		t.Fatal(err)
	}
	w.requireOnlyCalls()
	w.requirePrinted("alice, bob", "etcd", "as root on node4.example.com. Put")
	w.answer, w.strangers = nil, []cluster.Name{"removed.example.com"}
	w.requireOpen(Options{Leave: true}, "removed.example.com", "has not left")
}
