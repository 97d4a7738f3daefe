package status

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/ganetitest"
	"rolekey/tools/ganeti/rolesync"
)

// world is a Ganeti of four nodes with three candidates, after a full adoption.
type world struct {
	*ganetitest.Cluster
	view     rolesync.View
	reads    int
	onRead   func() error
	retired  map[cluster.Name][]string
	reported [][]wire.GanetiFinding
}

func newWorld() *world {
	w := &world{Cluster: ganetitest.NewCluster(4, 3), retired: map[cluster.Name][]string{}}
	w.Config.ModifySSHSetup = false
	w.view = rolesync.View{Master: w.Config.Master, MayPromote: true}
	w.view.Record.Mode, w.view.Record.UUID = cluster.GanetiFull, w.Config.UUID
	for _, n := range w.Config.Nodes {
		m := w.Machine(n.Name)
		w.retired[n.Name], m.Authorized = m.Authorized, []string{ganetitest.MakeKey("person") + " ann@example.com"}
		m.Facts.Installed, m.Pinned = cluster.GanetiFull, true
		w.view.Members = append(w.view.Members, rolesync.Member{Name: n.Name, Joined: true, Candidate: n.Candidate, Voter: n.Candidate, MasterCapable: true})
		w.view.Record.Nodes = append(w.view.Record.Nodes, wire.GanetiNode{Name: n.Name, Role: rolesync.FindRole(w.Config, wire.GanetiNode{Name: n.Name})})
	}
	return w
}

func (w *world) findMachine(i int) *ganetitest.Machine { return w.Machine(ganetitest.NameNode(i)) }

func (w *world) makeSource() Source {
	return Source{
		ReadConfig: func(ctx context.Context) (ganeti.Config, error) {
			if w.reads++; w.onRead != nil {
				if err := w.onRead(); err != nil {
					return ganeti.Config{}, err
				}
			}
			return w.findMachine(1).ReadConfig(ctx)
		},
		Observe: func(context.Context) (rolesync.View, error) { return w.view, nil },
		Connect: func(cfg ganeti.Config) map[cluster.Name]ganeti.Machine {
			machines := map[cluster.Name]ganeti.Machine{}
			for _, n := range cfg.Nodes {
				machines[n.Name] = w.Machine(n.Name)
			}
			return machines
		},
	}
}

// addStaleCert lets a node accept the certificate of node4, which is no candidate.
func (w *world) addStaleCert(i int) {
	certs := maps.Clone(w.Config.CandidateCerts)
	certs[w.Config.Nodes[3].UUID] = "old"
	w.findMachine(i).Facts.CandidateCerts = certs
}

func TestFindings(t *testing.T) {
	for name, c := range map[string]struct {
		change func(w *world)
		want   []string // the level, the code and the node of each finding, and a part of its text or remedy
	}{
		"well":        {func(*world) {}, nil},
		"not demoted": {func(w *world) { w.view.Members[3].Candidate = true }, []string{"error EGANETIROLE node4: rolekey ganeti sync"}},
		"one voter": {
			func(w *world) { w.view.Members[1].Voter, w.view.Members[2].Voter = false, false },
			[]string{"warning EGANETIROLE : one voter"},
		},
		"refused demotion, three voters": {
			func(w *world) { w.Config.Nodes[2].Drained = true },
			[]string{"error EGANETIROLE node3: --offline=yes"},
		},
		"not promoted": {
			func(w *world) { w.view.Members[2].Candidate, w.view.MayPromote = false, false },
			[]string{"error EGANETIROLE node3: --rapi-may-promote=no"},
		},
		"held": {
			func(w *world) { w.view.Members[2].Candidate, w.view.Record.Nodes[2].Held = false, true },
			[]string{"warning EGANETIROLE node3: cannot serve as Ganeti's master"},
		},
		"Ganeti's master is held": {
			func(w *world) { w.view.Members[0].Candidate, w.view.Record.Nodes[0].Held = false, true },
			[]string{"error EGANETIROLE node1: /usr/sbin/gnt-cluster master-failover"},
		},
		"removed": {func(w *world) { w.Config.Nodes = w.Config.Nodes[:3] }, []string{"error EGANETIREMOVED node4: rolekey node remove node4"}},
		"only in Rolekey": {
			func(w *world) { w.Config.Nodes, w.view.Record.Nodes = w.Config.Nodes[:3], w.view.Record.Nodes[:3] },
			[]string{"warning EGANETIROLE node4: /usr/sbin/gnt-node add node4"},
		},
		"no emergency key": {func(w *world) { w.findMachine(4).Authorized = nil }, []string{"warning EGANETISETUP node4: no emergency key"}},
		"only in Ganeti":   {func(w *world) { w.AddNode(5, false) }, []string{"error EGANETIROLE node5: rolekey node add node5"}},
		"key": {
			func(w *world) {
				w.findMachine(4).Authorized = append(w.findMachine(4).Authorized, w.retired[ganetitest.NameNode(4)]...)
			},
			[]string{"error EGANETIKEY node4: SHA256:"},
		},
		"keys with people only": {func(w *world) {
			w.view.Record.Mode, w.Config.ModifySSHSetup = cluster.GanetiPeopleOnly, true
			for name, lines := range w.retired {
				w.Machine(name).Authorized, w.Machine(name).Facts.Installed = lines, cluster.GanetiPeopleOnly
			}
		}, nil},
		"only in Ganeti, with people only": {func(w *world) {
			w.view.Record.Mode, w.Config.ModifySSHSetup = cluster.GanetiPeopleOnly, true
			for name := range w.retired {
				w.Machine(name).Facts.Installed = cluster.GanetiPeopleOnly
			}
			w.AddNode(5, false)
		}, []string{"error EGANETIROLE node5: rolekey ganeti adopt --people-only"}},
		"stale list": {func(w *world) { w.addStaleCert(2) }, []string{"error EGANETICERTS node2: withdrawn certificate of node4"}},
		"short list": {func(w *world) {
			w.findMachine(2).Facts.CandidateCerts = maps.Clone(w.Config.CandidateCerts)
			delete(w.findMachine(2).Facts.CandidateCerts, w.Config.Nodes[2].UUID)
		}, []string{"error EGANETICERTS node2: /usr/sbin/gnt-cluster redist-conf"}},
		"empty list": {func(w *world) { w.findMachine(2).Facts.CandidateCerts = map[string]string{} }, []string{"error EGANETICERTS node2: all nodes share"}},
		"stale list while offline": {
			func(w *world) { w.addStaleCert(4); w.Config.Nodes[3].Offline = true },
			[]string{"warning EGANETICERTS node4: --readd"},
		},
		"change in progress": {func(w *world) {
			w.addStaleCert(2)
			w.onRead = func() error {
				if w.reads > 1 {
					w.findMachine(2).Facts.CandidateCerts = nil
				}
				return nil
			}
		}, nil},
		"changes without end": {func(w *world) {
			w.addStaleCert(2)
			w.onRead = func() error { w.Config.CandidateCerts[w.Config.Nodes[0].UUID] += "x"; return nil }
		}, []string{"warning EGANETIUNKNOWN node2: changing"}},
		"flag":         {func(w *world) { w.Config.ModifySSHSetup = true }, []string{"error EGANETISETUP : modify_ssh_setup"}},
		"no pins":      {func(w *world) { w.findMachine(3).Pinned = false }, []string{"error EGANETISETUP node3: not pinned"}},
		"no timer":     {func(w *world) { w.findMachine(3).Facts.Installed = "" }, []string{"error EGANETISETUP node3: not set up"}},
		"down":         {func(w *world) { w.findMachine(4).Down = true }, []string{"error EGANETIUNKNOWN node4: cannot be reached"}},
		"offline":      {func(w *world) { w.findMachine(4).Down, w.Config.Nodes[3].Offline = true, true }, []string{"warning EGANETIUNKNOWN node4: offline"}},
		"other master": {func(w *world) { w.findMachine(4).Facts.Master = "other" }, []string{"error EGANETIUNKNOWN node4: takes other"}},
		"master down":  {func(w *world) { w.onRead = func() error { return errors.New("no route") } }, []string{"error EGANETIUNKNOWN : no route"}},
		"old serial":   {func(w *world) { w.view.Record.Serial = 999 }, []string{"error EGANETIUNKNOWN : serial number"}},
		"older, with a demotion": {
			func(w *world) { w.view.Record.Serial, w.view.Members[3].Candidate = 999, true },
			[]string{"error EGANETIDEMOTED node4: on node1.example.com: rolekey ganeti sync --accept-older", "error EGANETIUNKNOWN : --accept-older"},
		},
		"older, on a demoted master": {
			func(w *world) {
				w.view.Record.Serial, w.view.Master, w.view.Members[0].Candidate = 999, ganetitest.NameNode(2), false
			},
			[]string{"error EGANETIUNKNOWN : on node2.example.com: rolekey ganeti sync --accept-older"},
		},
		"older, on a former master": {func(w *world) {
			w.view.Record.Serial, w.view.Members[3].Candidate = 999, true
			for i := 2; i <= 4; i++ {
				w.findMachine(i).Facts.Master = ganetitest.NameNode(2)
			}
		}, []string{"error EGANETIUNKNOWN : but node2.example.com"}},
		"offline only in Rolekey": {func(w *world) { w.view.Members[3].Offline = true }, []string{"warning EGANETIROLE node4: --offline=no node4"}},
		"errors first": {
			func(w *world) {
				w.view.Members[1].Candidate, w.view.Record.Nodes[1].Held = false, true
				w.addStaleCert(4)
			},
			[]string{"error EGANETICERTS node4: stale", "warning EGANETIROLE node2: "},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld()
			c.change(w)
			r, err := w.makeSource().Check(t.Context())
			if err != nil || !slices.EqualFunc(r.ListRecords(), c.want, matchFinding) {
				t.Errorf("got %+v, %v; want %q", r.Findings, err, c.want)
			}
		})
	}
}

// matchFinding also requires a remedy in which verify does not rename a program of Ganeti.
func matchFinding(f wire.GanetiFinding, want string) bool {
	head, part, _ := strings.Cut(want, ": ")
	level := map[bool]string{false: "error", true: "warning"}[f.Warning]
	text := f.Text + " " + f.Remedy
	return head == fmt.Sprintf("%s %s %s", level, f.Code, strings.TrimSuffix(string(f.Node), ".example.com")) &&
		strings.Contains(text, part) && f.Remedy != "" && !strings.Contains(text, " gnt-")
}

func TestRolesOfBothClustersAreListed(t *testing.T) {
	w := newWorld()
	w.view.Members[2].Candidate, w.view.Record.Nodes[2].Held, w.Config.Nodes = false, true, w.Config.Nodes[:3]
	w.AddNode(5, false)
	r, _ := w.makeSource().Check(t.Context())
	got := strings.ReplaceAll(fmt.Sprint(r.ListRoles()), ".example.com", "")
	if want := "[{node1 master master true} {node2 candidate candidate true} {node3 candidate held true} {node4 removed regular false} {node5 regular none true}]"; got != want {
		t.Errorf("got %s", got)
	}
}

func (w *world) makeUpkeep(t *testing.T) Upkeep {
	return Upkeep{
		Source: w.makeSource(), RunDir: t.TempDir(),
		Lock:      func(context.Context) (func(), error) { return func() {}, nil },
		Installed: func() cluster.GanetiMode { return w.findMachine(1).Facts.Installed },
		Store: func(_ context.Context, f []wire.GanetiFinding) error {
			w.reported = append(w.reported, f)
			return nil
		},
	}
}

func TestUpkeepSetsUpMembersOnly(t *testing.T) {
	w := newWorld()
	w.findMachine(4).Facts.Installed, w.findMachine(4).Pinned = "", false
	stranger := w.AddNode(5, false)
	setUp, open, err := w.makeUpkeep(t).Run(t.Context())
	if err != nil || len(open) > 0 || !slices.Equal(setUp, []cluster.Name{ganetitest.NameNode(4)}) || !w.findMachine(4).Pinned || stranger.Facts.Installed != "" {
		t.Errorf("%v, %v, %v", setUp, open, err)
	}
	if len(w.reported) != 1 || !slices.EqualFunc(w.reported[0], []string{"error EGANETIROLE node5: "}, matchFinding) {
		t.Errorf("stored %+v", w.reported)
	}
}

func TestOnlyAFailedPromotionIsAProblem(t *testing.T) {
	w := newWorld()
	w.view.Record.Report.Time = time.Now()
	w.view.Members[1].Candidate, w.view.Members[2].Candidate = false, false
	w.view.Record.Nodes[1].Held = true

	for pass, want := range []finding.Severity{finding.OK, finding.Error} {
		if r, err := w.makeSource().Check(t.Context()); err != nil || len(r.Findings) != 2 || r.Findings.FindWorst() != want {
			t.Errorf("after %d passes: got %+v, %v; want two findings, at worst %s", pass, r.Findings, err, want)
		}
		if _, _, err := w.makeUpkeep(t).Run(t.Context()); err != nil {
			t.Fatal(err)
		}
		w.view.Record.Report.Findings = w.reported[pass]
	}
}

func TestUpkeepDoesNotUndoARelease(t *testing.T) {
	for name, change := range map[string]func(w *world, u *Upkeep){
		"keys are back":   func(w *world, _ *Upkeep) { w.Config.ModifySSHSetup = true },
		"master is clean": func(w *world, _ *Upkeep) { w.findMachine(1).Facts.Installed = "" },
		"record ends meanwhile": func(w *world, u *Upkeep) {
			u.Lock = func(context.Context) (func(), error) { w.view.Record.Mode = ""; return func() {}, nil }
		},
	} {
		w := newWorld()
		u := w.makeUpkeep(t)
		w.findMachine(4).Facts.Installed = ""
		change(w, &u)
		if setUp, _, err := u.Run(t.Context()); err != nil || len(setUp) > 0 || w.findMachine(4).Facts.Installed != "" {
			t.Errorf("%s: %v, %v", name, setUp, err)
		}
	}
}

func TestFormerMasterStoresNoReport(t *testing.T) {
	w := newWorld()
	for i := 2; i <= 4; i++ {
		w.findMachine(i).Facts.Master = ganetitest.NameNode(2)
	}
	if _, _, err := w.makeUpkeep(t).Run(t.Context()); err == nil || len(w.reported) > 0 {
		t.Errorf("%v, stored %+v", err, w.reported)
	}
}

func TestReportIsDueByAgeAndAfterAChange(t *testing.T) {
	w, at := newWorld(), time.Unix(1e9, 0)
	u := w.makeUpkeep(t)
	expect := func(when string, age time.Duration, want bool) {
		if u.IsDue(w.Config, w.view, at.Add(age)) != want {
			t.Errorf("%s: due is not %t", when, want)
		}
	}
	w.view.Record.Report.Time = at
	expect("after a boot", 0, true)
	if _, _, err := u.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.Config.Serial++
	expect("after an operation on an instance", 2*time.Minute, false)
	expect("when it is old", cleanReportAge, true)
	w.view.Record.Report.Findings = []wire.GanetiFinding{{Code: wire.GanetiUnchecked, Node: ganetitest.NameNode(4), Warning: true}}
	expect("after an online node was not checked", faultyReportAge, true)
	w.view.Record.Report.Findings = []wire.GanetiFinding{{Code: wire.GanetiCertsStale}}
	expect("with an error", 2*time.Minute, true)
	expect("with an error that verify has just stored", 0, false)
	w.view.Record.Report.Findings = []wire.GanetiFinding{{Code: wire.GanetiSetupDeficient, Node: ganetitest.NameNode(4)}}
	expect("when verify has just found a node that is not set up", 0, true)
	w.view.Record.Report.Findings = nil
	w.view.Members[2].Candidate = false
	expect("after a demotion", 0, true)
}
