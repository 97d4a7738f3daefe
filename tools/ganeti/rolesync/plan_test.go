package rolesync

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	_ "rolekey/tests/harness/seeded"
	"rolekey/tools/ganeti"
)

const testUUID = "6a0e7c1e-0000-4000-8000-000000000000"

// drawClusters draws any two clusters, each with a master, on up to seven machines.
func drawClusters(t *rapid.T) (cfg ganeti.Config, v View) {
	flip := func(what string) bool { return rapid.Bool().Draw(t, what) }
	mostly := func(what string) bool { return rapid.IntRange(0, 4).Draw(t, what) < 4 }
	n := rapid.IntRange(1, 7).Draw(t, "machines")
	ganetiMaster, master := rapid.IntRange(1, n).Draw(t, "Ganeti's master"), rapid.IntRange(1, n).Draw(t, "master")
	cfg = ganeti.Config{UUID: testUUID, Serial: 10}
	v.Record.Mode, v.Record.UUID, v.Record.Serial, v.MayPromote = cluster.GanetiFull, testUUID, 10, mostly("may promote")
	for i := 1; i <= n; i++ {
		name := cluster.Name(fmt.Sprintf("node%d", i))
		if i == ganetiMaster {
			cfg.Master, cfg.Nodes = name, append(cfg.Nodes, ganeti.Node{Name: name, Candidate: true})
		} else if mostly("in Ganeti") {
			cfg.Nodes = append(cfg.Nodes, ganeti.Node{Name: name, Candidate: flip("candidate"), Offline: !mostly("online"), Drained: !mostly("undrained")})
		}
		m := Member{Name: name, Joined: true, Candidate: true, Voter: true, MasterCapable: true, Reachable: true}
		if i == master {
			v.Master = name
		} else if !mostly("member") {
			continue
		} else {
			m.Candidate, m.Reachable = flip("member is candidate"), mostly("reachable")
			m.Voter, m.Locked, m.MasterCapable = m.Candidate && flip("voter"), m.Candidate && !mostly("unlocked"), m.Candidate || mostly("capable")
		}
		v.Members = append(v.Members, m)
		if role := rapid.SampledFrom([]cluster.GanetiRole{"", cluster.GanetiCandidate, cluster.GanetiRegular, cluster.GanetiRemoved}).Draw(t, "stored"); role != "" {
			v.Record.Nodes = append(v.Record.Nodes, wire.GanetiNode{Name: name, Role: role, Held: !m.Candidate && !mostly("free")})
		}
	}
	return cfg, v
}

func TestPlanGivesNoRoleThatGanetiOrRootDenies(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cfg, v := drawClusters(t)
		p := MakePlan(cfg, v)
		for _, name := range slices.Concat(p.Promote, p.PromoteLast) {
			n, _ := findNode(cfg, name)
			if m := v.FindMember(name); !n.Candidate || n.Offline || n.Drained || !m.Joined || m.Candidate || !m.MasterCapable || v.FindRecord(name).Held || !v.MayPromote {
				t.Fatalf("promotes %+v, %+v", n, m)
			}
		}
		for _, name := range p.Successors {
			if !v.FindMember(name).Candidate || !slices.Contains(ListRoles(cfg).Candidates, name) {
				t.Fatalf("the successor %s is no candidate that stays", name)
			}
		}
	})
}

func TestPlanAccountsForEveryDifferenceOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cfg, v := drawClusters(t)
		p := MakePlan(cfg, v)
		planned := slices.Concat(p.Promote, p.PromoteLast, p.Demote)
		for _, i := range p.Blocked {
			planned = append(planned, i.Node)
		}
		if p.KeepsMaster {
			planned = append(planned, v.Master)
		}
		var differing []cluster.Name
		for _, m := range v.Members {
			if m.Candidate != slices.Contains(ListRoles(cfg).Candidates, m.Name) {
				differing = append(differing, m.Name)
			}
		}
		if slices.Sort(planned); !slices.Equal(planned, differing) || slices.Contains(p.Demote, v.Master) {
			t.Fatalf("%v differ, but the plan is %+v", differing, p)
		}
	})
}

func TestPlanIgnoresOldAndForeignConfigurations(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cfg, v := drawClusters(t)
		switch rapid.IntRange(0, 3).Draw(t, "fault") {
		case 0:
			cfg.Serial = rapid.Int64Range(0, 9).Draw(t, "serial")
		case 1:
			cfg.UUID, cfg.Serial = "other", 99
		case 2:
			cfg.Nodes = nil
		case 3:
			v.Record = wire.Ganeti{}
		}
		if p := MakePlan(cfg, v); p.Ignored == "" || p.Store || p.TakesRoles() || len(p.Promote)+len(p.PromoteLast) > 0 {
			t.Fatalf("%+v", p)
		}
	})
}

func TestSuccessorsAreOrdered(t *testing.T) {
	cfg := ganeti.Config{UUID: testUUID, Master: "e"}
	v := View{Master: "a", Record: wire.Ganeti{GanetiAdoption: wire.GanetiAdoption{Mode: cluster.GanetiFull, UUID: testUUID}}}
	for _, name := range []cluster.Name{"a", "b", "c", "d", "e"} {
		cfg.Nodes = append(cfg.Nodes, ganeti.Node{Name: name, Candidate: name != "a"})
		v.Members = append(v.Members, Member{Name: name, Joined: true, Candidate: true, Voter: name == "b" || name == "d", Reachable: name != "b"})
	}
	if got, want := MakePlan(cfg, v).Successors, []cluster.Name{"e", "d", "c", "b"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestFollowMaster(t *testing.T) {
	names := map[cluster.Name]cluster.Name{"old": "new", "new": "new", "a": "b", "b": "a"}
	read := func(name cluster.Name) (ganeti.Config, error) {
		if names[name] == "" {
			return ganeti.Config{}, errors.New("down")
		}
		return ganeti.Config{Master: names[name], Name: name}, nil
	}
	if cfg, err := followMaster("old", read); err != nil || cfg.Name != "new" {
		t.Errorf("got the configuration of %s, %v", cfg.Name, err)
	}
	for from, want := range map[cluster.Name]string{"a": "disagree", "dead": "master dead: down"} {
		if _, err := followMaster(from, read); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("from %s: %v", from, err)
		}
	}
}
