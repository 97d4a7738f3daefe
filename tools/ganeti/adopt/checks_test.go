package adopt

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/ganetitest"
)

func (w *world) setStatus(i int, state string) {
	w.status[nameNode(i)] = rpc.LocalStatusReply{State: state, Name: nameNode(i), Cluster: cluster.NewUUID()}
}

func (w *world) replacePersonKey(i int, line string) {
	w.node(i).Authorized[slices.Index(w.node(i).Authorized, personKey)] = line
}

type faults map[string]func(*world, *Adopter)

// newFaults and clusterFaults map a part of a problem's text to its cause.
var newFaults = faults{
	"node2.example.com: it is offline":          func(w *world, _ *Adopter) { w.Config.Nodes[1].Offline = true },
	"node2.example.com: it cannot be inspected": func(w *world, _ *Adopter) { w.node(2).Down = true },
	"node4.example.com: unknown Ganeti 2.16":    func(w *world, _ *Adopter) { w.node(4).Facts.GanetiVersion = "2.16" },
	"it has Rolekey 0.2.0":                      func(w *world, _ *Adopter) { w.node(4).Facts.RolekeyVersion = "0.2.0" },
	`OpenSSH has the version "8.4"`:             func(w *world, _ *Adopter) { w.node(3).Facts.OpenSSHVersion = "8.4" },
	"port 1811 is Ganeti's":                     func(w *world, _ *Adopter) { w.node(3).Facts.Obstacles = []string{"port 1811 is Ganeti's"} },
	"no Ed25519 host key":                       func(w *world, _ *Adopter) { w.node(3).Facts.HostKey = "" },
	"is also that of node2":                     func(w *world, _ *Adopter) { w.node(3).Facts.HostKey = w.node(2).Facts.HostKey },
	"the machine at its address is node2":       func(w *world, _ *Adopter) { w.node(3).Facts.Name = nameNode(2) },
	"lacks Ganeti's ssconf files":               func(w *world, _ *Adopter) { w.node(3).Facts.ClusterName = "" },
	"takes node3.example.com for Ganeti's":      func(w *world, _ *Adopter) { w.node(3).Facts.Master = nameNode(3) },
	"and this machine is not":                   func(w *world, _ *Adopter) { w.setStatus(4, stateMember) },
	"begun to found":                            func(w *world, _ *Adopter) { w.setStatus(4, stateInitializing) },
	"was removed from a cluster":                func(w *world, _ *Adopter) { w.setStatus(4, stateRemoved) },
	"node daemon does not answer":               func(w *world, _ *Adopter) { w.before = func(string) string { return "no socket" } },
	"who can save the cluster":                  func(_ *world, a *Adopter) { a.Recipients = nil },
	"No person's key":                           func(w *world, _ *Adopter) { w.replacePersonKey(4, ganetitest.MakeKey("bob")) },
	"No person's key opens":                     func(w *world, _ *Adopter) { w.replacePersonKey(4, `command="true" `+personKey) },
	"No person's key opens all":                 func(w *world, _ *Adopter) { w.node(2).Listed["former"] = personKey },
	"on a node offers does not count":           func(w *world, _ *Adopter) { w.node(4).OtherKeys = []string{personKey} },
	"ssh_key_type is dsa":                       func(w *world, _ *Adopter) { w.Config.SSHKeyType = "dsa" },
	"have the same one":                         func(w *world, _ *Adopter) { w.node(2).RootKey = w.node(1).RootKey },
	"with the site's keys":                      func(w *world, _ *Adopter) { w.ShareKey(personKey); w.node(3).RootKey = "" },
	"lacks an Include": func(w *world, _ *Adopter) {
		w.node(2).Obstacles = []ganeti.Obstacle{{Text: "lacks an Include", Remedy: "add it"}}
	},
	"is one of Ganeti's": func(w *world, a *Adopter) {
		a.Admin = &Admin{Name: "root", Fingerprints: []string{ganetitest.DescribeLine(w.node(1).RootKey).Fingerprint}}
	},
}

var clusterFaults = faults{
	"and this machine is not":   func(w *world, _ *Adopter) { w.setStatus(4, stateMember) },
	"has lost that identity":    func(w *world, _ *Adopter) { w.setStatus(4, "none") },
	"does not list it":          func(w *world, _ *Adopter) { w.state.Nodes = slices.DeleteFunc(w.state.Nodes, isNode4) },
	"--name says other":         func(_ *world, a *Adopter) { a.Name = "other" },
	"no recovery key":           func(w *world, _ *Adopter) { w.state.Info.Rolekey.RecoveryKeys = 0 },
	"feature level 6":           func(w *world, _ *Adopter) { w.state.Info.Rolekey.FeatureLevel = 6 },
	"queue is drained":          func(w *world, _ *Adopter) { w.state.Info.Rolekey.QueueDrained = true },
	"an address of its own":     func(w *world, _ *Adopter) { w.state.Info.Rolekey.MasterIP = "192.0.2.9/24" },
	"dana has a scope":          func(w *world, _ *Adopter) { w.state.People = []wire.Person{{Name: "dana", On: []string{"tag:db"}}} },
	"another cluster of Ganeti": func(w *world, _ *Adopter) { w.state.Record.UUID = "other" },
	"offline in Rolekey":        func(w *world, _ *Adopter) { w.findMember(nameNode(4)).Offline = true },
	"rolekey ganeti release":    func(w *world, a *Adopter) { w.adopt(full); a.Mode = peopleOnly },
	"but no node of Ganeti": func(w *world, _ *Adopter) {
		w.state.Nodes, w.state.Info.Master = append(w.state.Nodes, wire.Node{Name: "far", MasterCandidate: true}), "far"
	},
	"Rolekey does not promote it": func(w *world, _ *Adopter) {
		w.findMember(nameNode(3)).MasterCandidate, w.state.Record.Nodes = false, []wire.GanetiNode{{Name: nameNode(3), Held: true}}
	},
	"exists, and lacks the key": func(w *world, a *Adopter) {
		w.state.People, a.Admin = []wire.Person{{Name: "bob"}}, &Admin{Name: "bob", Fingerprints: []string{"SHA256:x"}}
	},
	"Ganeti depends on Rolekey's keys": func(w *world, a *Adopter) {
		w.state.Record, w.state.Info.Rolekey.SSHReach, a.Mode = wire.Ganeti{}, cluster.ReachCandidates, peopleOnly
		w.node(4).Authorized = []string{personKey}
	},
}

func isNode4(n wire.Node) bool { return n.Name == nameNode(4) }

func TestProblemsChangeNothing(t *testing.T) {
	for start, all := range map[string]faults{"new": newFaults, "people only": clusterFaults} {
		for want, cause := range all {
			t.Run(start+"/"+want, func(t *testing.T) {
				w := startWorld(t, starts[start])
				a := w.newAdopter(full)
				cause(w, a)
				mark, commands := len(w.ListCalls()), len(w.commands)
				p := w.plan(a)
				if !slices.ContainsFunc(p.Problems, func(p Problem) bool { return strings.Contains(p.String()+p.Remedy, want) && p.Remedy != "" }) || len(p.Steps) > 0 {
					t.Errorf("%+v", p)
				}
				if _, err := a.Apply(t.Context()); !errors.As(err, new(*RefusedError)) || len(w.listChanges(mark)) > 0 || len(w.commands) > commands {
					t.Errorf("error %v, changes %v %q", err, w.listChanges(mark), w.commands[commands:])
				}
			})
		}
	}
}

func TestAllProblemsAreReportedAtOnce(t *testing.T) {
	w := newWorld(t, 4)
	a := w.newAdopter(full)
	a.Recipients, w.node(2).Down, w.node(4).Facts.HostKey, w.node(4).Facts.OpenSSHVersion = nil, true, "", ""
	w.setRole(3, false)
	if p := w.plan(a); len(p.Problems) != 5 || !strings.Contains(p.Problems[4].Text, "Ganeti has 2 master candidates") {
		t.Errorf("%+v", p.Problems)
	}
}

func TestOnlyGanetisMasterAdopts(t *testing.T) {
	w := newWorld(t, 3)
	w.Config.Master = nameNode(2)
	if _, err := w.newAdopter(full).MakePlan(t.Context()); cluster.CodeOf(err) != cluster.CodeNotMaster || !strings.Contains(cluster.HintOf(err), "node2") {
		t.Errorf("error %v", err)
	}
}

func TestPlanListsTheLines(t *testing.T) {
	w := newWorld(t, 4)
	renewed := ganetitest.MakeKey("renewed")
	w.node(2).Facts.OwnKeys = []string{ganetitest.DescribeLine(renewed).Fingerprint}
	w.node(4).Authorized = append(w.node(4).Authorized, renewed)
	n := w.plan(w.newAdopter(full)).Nodes[3]
	if len(n.Retire) != 5 || n.Retire[0].Origin != ganeti.KeyListed || n.Retire[4].Origin != ganeti.KeyOnNode || len(n.Keep) != 1 || n.Keep[0].Comment != "alice@laptop" {
		t.Errorf("%+v", n)
	}
	if n := w.plan(w.newAdopter(peopleOnly)).Nodes[3]; len(n.Retire) != 0 || len(n.Keep) != 6 {
		t.Errorf("%+v", n)
	}
}

func TestCanPin(t *testing.T) {
	for version, want := range map[string]bool{"8.4": false, "8.5": true, "9.2": true, "10.0": true, "7.9": false, "": false, "x": false} {
		if canPin(version) != want {
			t.Errorf("%q: want %t", version, want)
		}
	}
}

// The master refuses a request that turns on two flags of a node, so the remedy needs two commands.
func TestPromotionRemedyHasTwoCommands(t *testing.T) {
	const want = "--master-capable=yes node3; then: rolekey node promote node3"
	if got := explainUnpromoted("node3", "").Remedy; !strings.Contains(got, want) {
		t.Errorf("got the remedy %q, want one with %q", got, want)
	}
}
