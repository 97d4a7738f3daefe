package adopt

import (
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/ganetitest"
)

const (
	full       = cluster.GanetiFull
	peopleOnly = cluster.GanetiPeopleOnly
)

func (w *world) adopt(mode cluster.GanetiMode) Result {
	w.t.Helper()
	result, err := w.newAdopter(mode).Apply(w.t.Context())
	if err != nil {
		w.t.Fatalf("adopt: %v", err)
	}
	return result
}

func (w *world) plan(a *Adopter) Plan {
	w.t.Helper()
	p, err := a.MakePlan(w.t.Context())
	if err != nil {
		w.t.Fatalf("plan: %v", err)
	}
	return p
}

// release leaves what "rolekey ganeti release" leaves.
func (w *world) release() {
	for _, n := range w.Config.Nodes {
		m := w.Machine(n.Name)
		m.Authorized, m.Facts.Installed, m.Pinned = append(m.Authorized, m.Retired...), "", false
		m.Facts.Record = ganeti.Record{}
	}
	w.Config.ModifySSHSetup, w.state.Record, w.state.Info.Rolekey.SSHReach = true, wire.Ganeti{}, cluster.ReachNone
}

// setRole changes a role as Ganeti does, with its keys if it manages them.
func (w *world) setRole(i int, candidate bool) {
	w.Config.Nodes[i-1].Candidate, w.Config.Serial = candidate, w.Config.Serial+1
	for _, n := range w.Config.Nodes {
		if m, key := w.Machine(n.Name), w.node(i).RootKey; w.Config.ModifySSHSetup && m != w.node(i) {
			if m.Authorized = slices.DeleteFunc(m.Authorized, func(line string) bool { return line == key }); candidate {
				m.Authorized = append(m.Authorized, key)
			}
		}
	}
}

// listChanges returns the calls since a mark that change a machine.
func (w *world) listChanges(mark int) []ganetitest.Call {
	return slices.DeleteFunc(w.ListCalls()[mark:], func(c ganetitest.Call) bool {
		return slices.Contains([]string{"Inspect", "ReadConfig", "RunRolekey", "ProveLogins", "PredictPins", "AskSSHD"}, c.Method)
	})
}

func (w *world) wantWorkingGaneti() {
	w.t.Helper()
	if broken := w.ListBrokenLogins(); len(broken) > 0 {
		w.t.Fatalf("Ganeti's ssh fails: %v", broken)
	}
	if w.locked {
		w.t.Fatal("the lock is still taken")
	}
}

func (w *world) wantAdopted(mode cluster.GanetiMode) {
	w.t.Helper()
	w.wantWorkingGaneti()
	info, isFull := w.state.Info, mode == full
	if w.state.Record.Mode != mode || info.PoolSize != 1 || w.Config.ModifySSHSetup == isFull || (info.Rolekey.SSHReach == cluster.ReachNone) == isFull {
		w.t.Fatalf("record %+v, flag %t, settings %+v", w.state.Record, w.Config.ModifySSHSetup, info.Rolekey)
	}
	if isFull && info.Rolekey.SSHLeaseSeconds != uint32(SSHLease.Seconds()) {
		w.t.Fatalf("the SSH lease is %d s", info.Rolekey.SSHLeaseSeconds)
	}
	for _, n := range w.Config.Nodes {
		m, member := w.Machine(n.Name), w.findMember(n.Name)
		if member == nil || member.MasterCandidate != n.Candidate || m.Facts.Installed != mode || m.Pinned != isFull || m.OffersOwnKey {
			w.t.Fatalf("%s: member %+v, machine %+v", n.Name, member, m)
		}
		if slices.Equal(m.Authorized, []string{personKey}) != isFull {
			w.t.Fatalf("%s authorizes %q", n.Name, m.Authorized)
		}
	}
}

// starts has the states in which an adoption can begin.
var starts = map[string]func(*world){
	"new":         func(*world) {},
	"people only": func(w *world) { w.adopt(peopleOnly) },
	"released, with another master": func(w *world) {
		w.adopt(full)
		w.release()
		w.state.Info.Master = nameNode(3)
		w.setRole(3, false)
		w.setRole(4, true)
	},
	"a cluster of two of the machines": func(w *world) {
		w.mustFound("--ssh-reach=none")
		w.admit(nameNode(4))
		w.state.Info.Master, w.state.Info.ModifySSHSetup, w.state.Info.Rolekey.FailoverBy = nameNode(4), false, cluster.FailoverByMaster
	},
	"admitted but not joined": func(w *world) {
		w.mustFound("--ssh-reach=none", "--candidate-pool-size=1")
		w.state.Nodes = append(w.state.Nodes, wire.Node{Name: nameNode(2), MasterCapable: true})
	},
	"inside init": func(w *world) {
		s := w.status[nameNode(1)]
		s.State = stateInitializing
		w.status[nameNode(1)] = s
	},
}

func (w *world) mustFound(options ...string) {
	if err := w.found(w.node(1), append([]string{"cluster", "init", "own.example.com", "192.0.2.1", "--recovery-recipient=age1recipient"}, options...)); err != nil {
		w.t.Fatal(err)
	}
}

func startWorld(t *testing.T, prepare func(*world)) *world {
	w := newWorld(t, 4)
	prepare(w)
	return w
}
