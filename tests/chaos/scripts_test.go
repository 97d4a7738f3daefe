package chaos

import (
	"os"
	"slices"
	"testing"

	"rolekey/internal/paths"
	"rolekey/tests/chaos/judge"
	"rolekey/tests/harness/suite"
)

// knownFault is a short script after which a removed person kept access in release 0.2.0.
type knownFault struct {
	name   string
	way    string // by which the person then got in unnoticed; empty: that release said so
	events []Event
}

// regular is the number of the node that is no candidate, and standby that of a candidate.
const regular, standby = 3, 2

var removeBob = Event{Kind: Remove, Person: "bob"}

var knownFaults = []knownFault{
	{"offline node", judge.SSH, []Event{
		{Kind: OpenSession, Person: "bob", Node: regular}, {Kind: Break, Fault: KillNoded, Node: regular}, {Kind: SetOffline, Node: regular}, removeBob,
	}},
	{"unmanaged line", judge.SSH, []Event{{Kind: CopyKey, Person: "bob", Node: regular}, {Kind: OpenSession, Person: "bob", Node: regular}, removeBob}},
	{"logins at the same moment", judge.Shared, []Event{{Kind: ShareTogether, Person: "bob", Node: regular}, removeBob}},
	{"later logins", judge.Shared, []Event{{Kind: ShareLater, Person: "bob", Node: regular}, removeBob}},
	{"sorted key file", judge.SSH, []Event{{Kind: SortKeys, Node: regular}, removeBob, {Kind: SortKeys, Node: regular}, {Kind: Demote, Node: standby}}},
	{"locked candidate", judge.Unlock, []Event{{Kind: Autolock}, {Kind: Break, Fault: Reboot, Node: standby}, removeBob, removeBob}},
	{"unwritable key file", "", []Event{{Kind: Break, Fault: KeysReadOnly, Node: regular}, removeBob, removeBob}},
	{"recover", judge.SSH, []Event{{Kind: RecoverMinority, Person: "bob", Node: standby}}},
	{"restore", judge.SSH, []Event{{Kind: RestoreBackup, Person: "bob", Node: standby}}},
}

func newScriptPlan(seed uint64) *Plan {
	return &Plan{Seed: seed, Nodes: scriptNodes, Pool: scriptPool, Clients: 1}
}

// judgeScript fails the test if the script could not be carried out, or broke a promise.
func judgeScript(t *testing.T, r *Run, err error) {
	if err != nil {
		t.Error(err)
	}
	for _, f := range judge.Check(r.History()) {
		t.Error(f)
	}
	if t.Failed() {
		printRecord(t, r)
	}
	t.Log(r.summary())
}

// TestG4KnownFaults carries out the scripts of the known faults with this checkout.
func TestG4KnownFaults(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, f := range knownFaults {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			r, err := Play(t.Context(), newScriptPlan(1), Script{Events: f.events}, startMachineSite(t, ""))
			judgeScript(t, r, err)
		})
	}
}

// TestRemovalsVirtual carries out random scripts in virtual time.
func TestRemovalsVirtual(t *testing.T) {
	suite.Require(t, suite.Slow)
	seeds(t, "TestRemovalsVirtual", 1, func(t *testing.T, seed uint64) (*Run, error) {
		p := newScriptPlan(seed).addConditions()
		return playVirtual(t, p, NewScript(p, 20))
	})
}

// TestG4RemovedMachines removes a node and a person in both orders. The machine goes on accepting the
// person's key, which the list must say.
func TestG4RemovedMachines(t *testing.T) {
	suite.Require(t, suite.Slow)
	for role, node := range map[string]int{"regular": regular, "candidate": standby} {
		cut, remove := Event{Kind: Break, Fault: Cut, Node: node}, Event{Kind: RemoveNode, Node: node}
		for name, events := range map[string][]Event{
			"reachable":             {remove, removeBob},
			"cut off":               {cut, remove, removeBob},
			"cut off, person first": {cut, removeBob, remove},
			"cut off and locked":    {{Kind: Autolock}, cut, remove, removeBob},
		} {
			t.Run(role+", "+name, func(t *testing.T) {
				suite.KeepInCI(t, role == "candidate" || name == "cut off")
				r, err := playVirtual(t, newScriptPlan(1), Script{Events: events})
				judgeScript(t, r, err)
				if !slices.ContainsFunc(r.History().Calls, func(c judge.Call) bool { return c.Accepted }) {
					t.Error("no revoked key was accepted, so the list was not judged")
				}
			})
		}
	}
}

// TestRemovalsMachines carries out random scripts on machines. Only make chaos runs any.
func TestRemovalsMachines(t *testing.T) {
	suite.Require(t, suite.Slow)
	seeds(t, "TestRemovalsMachines", 0, func(t *testing.T, seed uint64) (*Run, error) {
		p := newScriptPlan(seed).addConditions()
		return Play(t.Context(), p, NewScript(p, 25), startMachineSite(t, ""))
	})
}

// TestRestoreAfterAutolockVirtual restores with current maps, without waiting for the renewals of autolock.
func TestRestoreAfterAutolockVirtual(t *testing.T) {
	suite.Require(t, suite.Systems)
	r, err := playVirtual(t, newScriptPlan(1), Script{Events: []Event{{Kind: Autolock}, {Kind: RestoreWithMaps, Person: "bob", Node: standby}}})
	judgeScript(t, r, err)
}

// keyLosingSite deletes a node's plaintext lock key at each fault. masterd is then locked after a mere
// restart, as it is on a machine whose /run is not in memory.
type keyLosingSite struct {
	Site
	t *testing.T
}

func (s keyLosingSite) Inflict(f Fault) func() {
	if err := os.Remove(paths.Layout{Root: s.Nodes()[f.Nodes[0]].Machine().Root}.LockKey()); err != nil {
		s.t.Error(err)
	}
	return s.Site.Inflict(f)
}

// TestRepairUnlocksCandidate checks the runner itself. A repair must wait for the restarted masterd and
// unlock it, although noded has followed the map all the time. Otherwise the next fault leaves no
// majority.
func TestRepairUnlocksCandidate(t *testing.T) {
	suite.Require(t, suite.Slow)
	script := Script{Events: []Event{
		{Kind: Autolock},
		{Kind: Break, Fault: stopMasterd, Node: standby},
		{Kind: Mend, Node: standby},
		{Kind: Break, Fault: Kill, Node: 0},
		removeBob,
	}}
	r, err := playVirtualWith(t, newScriptPlan(1), script, func(site Site) Site { return keyLosingSite{site, t} })
	judgeScript(t, r, err)
}
