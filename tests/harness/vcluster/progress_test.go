package vcluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/consensus"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// The tests in this file need no timing: something stays broken while whole operations follow one another.

func runLastingTrial(t *testing.T, nodes int, o Options, scenario func(*trial)) {
	suite.Require(t, suite.Slow)
	runTrial(t, NewRand(t).Uint64(), nodes, o, scenario)
}

func (s *trial) readFindings() finding.List {
	var status wire.Status
	text, err := s.Master().Ask("/2/status")
	s.must(errors.Join(err, json.Unmarshal(text, &status)))
	return status.Findings
}

// listAdvised returns the last words of the commands that begin with a text, in the order of the findings.
func listAdvised(list finding.List, command string) (words []string) {
	for _, f := range list {
		for _, r := range f.Remedies {
			if strings.HasPrefix(r.Command, command) {
				words = append(words, r.Command[strings.LastIndex(r.Command, " ")+1:])
			}
		}
	}
	return words
}

// returnFromOutage cuts the power of all nodes for an hour, and starts some of them again.
func (s *trial) returnFromOutage(nodes ...*Node) {
	s.CutPower(s.Nodes...)
	s.Pass(time.Hour)
	for _, n := range nodes {
		n.Start()
	}
	s.Master()
	s.Pass(30 * time.Second)
}

// TestG11MostNodesStayDown: two of three voters return, but fewer than half of the nodes. The master does not
// give the third vote to its spare candidate, and the advice leads back to a healthy cluster.
func TestG11MostNodesStayDown(t *testing.T) {
	runLastingTrial(t, 7, Options{Pool: 4}, func(s *trial) {
		spare := s.standby()
		voters := slices.DeleteFunc(slices.Clone(s.Nodes[:4]), func(n *Node) bool { return n == spare })
		s.returnFromOutage(voters[0], voters[1], spare)
		s.must(s.demandRemoval())
		verified, _ := s.Do(Change{ID: opcode.ClusterVerify}).ListFindings()
		for range 4 {
			advised := listAdvised(append(verified, s.readFindings()...), "gnt-node modify --offline=yes")
			if len(advised) == 0 {
				s.t.Fatalf("no advice: %v", s.readFindings())
			}
			s.Must(Change{ID: opcode.NodeSetParams, Node: slices.Min(advised), Offline: new(true), AutoPromote: true})
			verified = nil
			s.Pass(15 * time.Second)
		}
		s.Settle()
	})
}

// TestG11TrustEndsRefusal: root sets the voter offline first. Status advises noded trust, and that works.
func TestG11TrustEndsRefusal(t *testing.T) {
	runLastingTrial(t, 5, Options{}, func(s *trial) {
		s.returnFromOutage(s.Node(1), s.Node(2))
		s.Must(Offline(s.Node(3), true))
		_, err := s.changePerson(roles.AdminRequest{Name: "bob", Remove: true, Force: true})
		s.must(err)
		hashes := listAdvised(s.readFindings(), "noded trust")
		if len(hashes) == 0 {
			s.t.Fatalf("no advice: %v", s.readFindings())
		}
		hash, err := cluster.ParseDigest(hashes[0])
		s.must(err)
		for _, n := range s.Up() {
			s.must(n.local.Do(s.t.Context(), "POST", rpc.LocalTrust, rpc.TrustRequest{Hash: hash}, new(rpc.TrustReply)))
		}
		s.must(s.checkBobIsOut())
	})
}

// TestG11LeaderWithoutNoded: a voter has missed new signing keys because its noded is down, and wins an election.
func TestG11LeaderWithoutNoded(t *testing.T) {
	runLastingTrial(t, 3, Options{}, func(s *trial) {
		n := slices.MinFunc(s.Nodes[1:], func(a, b *Node) int { return strings.Compare(a.ID.String(), b.ID.String()) })
		start := n.StopNoded()
		s.broken = []*Node{n}
		s.Must(Change{ID: opcode.ClusterRenewCrypto, NewSigning: true})
		s.Pass(5 * time.Second)
		s.Node(1).Stop()
		s.Pass(4 * time.Second)
		s.Node(1).Start()
		if _, err := s.one(); err == nil {
			s.t.Fatal("the voter without noded has not won")
		}
		for _, voter := range s.Nodes[1:] {
			monitor, err := voter.Masterd().MonitorHandler()
			s.must(err)
			reply := httptest.NewRecorder()
			if monitor.ServeHTTP(reply, httptest.NewRequest("GET", "/readyz", nil)); reply.Code != http.StatusServiceUnavailable {
				s.t.Errorf("%s without a master: /readyz says %d", voter.Short(), reply.Code)
			}
		}
		s.must(s.demandRemoval())
		start()
		s.Settle()
	})
}

// TestG11VotersDoNotGrowPastAnAbsentOne: any majority of the voters that the map lists can elect a master.
func TestG11VotersDoNotGrowPastAnAbsentOne(t *testing.T) {
	runLastingTrial(t, 5, Options{}, func(s *trial) {
		s.Node(3).Stop()
		s.Must(pool(5))
		s.Pass(30 * time.Second)
		st, err := s.State()
		s.must(err)
		for _, n := range s.Nodes[:len(st.Voters())/2] {
			n.Stop()
		}
		s.Node(3).Start()
		s.must(s.demandRemoval())
	})
}

// TestG11NoHandoverToAFullDisk: neither way of a failover blocks the master.
func TestG11NoHandoverToAFullDisk(t *testing.T) {
	runLastingTrial(t, 3, Options{}, func(s *trial) {
		defer s.Node(2).Full()()
		s.addPerson("carol")
		for range 2 {
			_, taken := s.Node(2).failover("")
			_, given := s.Node(1).failover("node2")
			if text := fmt.Sprint(taken, "; ", given); strings.Count(text, "no space left") != 2 {
				s.t.Errorf("not both name the disk: %s", text)
			}
		}
		s.must(s.demandRemoval())
	})
}

// TestG11SlowDisks uses the time limits of production.
func TestG11SlowDisks(t *testing.T) {
	for name, c := range map[string]struct {
		sync time.Duration
		run  func(*trial)
	}{
		"master killed":        {500 * time.Millisecond, func(s *trial) { s.Node(1).Crash(); s.must(s.demandRemoval()) }},
		"master without power": {500 * time.Millisecond, func(s *trial) { s.Node(1).PowerOff(); s.must(s.demandRemoval()) }},
		"all restart": {500 * time.Millisecond, func(s *trial) {
			s.CutPower(s.Nodes...)
			for _, n := range s.Nodes {
				n.Start()
			}
			s.must(s.demandRemoval())
		}},
		"handovers": {500 * time.Millisecond, func(s *trial) {
			_, err := s.Node(1).failover("node2")
			s.must(err)
			_, err = s.Node(3).failover("")
			s.must(err)
		}},
		"demotion": {500 * time.Millisecond, func(s *trial) {
			_, err := s.runChange(Candidate(s.Node(2), false))
			s.must(err)
		}},
		"master stays": {1200 * time.Millisecond, func(s *trial) {
			s.must(s.demandRemoval())
			s.Pass(time.Minute)
			if s.Master() != s.Node(1) || len(s.Node(1).Exits()) > 0 || s.readFindings().FindWorst() == finding.Error {
				s.t.Errorf("%s is the master; exits: %v; status: %v", s.Master().Short(), s.Node(1).Exits(), s.readFindings())
			}
		}},
		"too slow":     {2 * time.Second, (*trial).wantDiskInStatus},
		"far too slow": {4 * time.Second, (*trial).wantDiskInStatus},
	} {
		t.Run(name, func(t *testing.T) {
			runLastingTrial(t, 3, Options{Timing: consensus.DefaultTiming, Lease: 2 * time.Minute}, func(s *trial) {
				for _, n := range s.Nodes {
					defer n.SlowSyncs(c.sync)()
				}
				s.Pass(5 * time.Second)
				began := s.Now()
				c.run(s)
				s.t.Logf("it took %v", s.Now()-began)
			})
		})
	}
}

func (s *trial) wantDiskInStatus() {
	s.Pass(time.Minute)
	if text, err := s.Node(1).Ask("/2/status"); !strings.Contains(string(text), "raft.db") {
		s.t.Errorf("status does not name the disk: %s, %v", text, err)
	}
}

// TestG11RefusalDescribesVoters: after half a minute, a refusal says more than "try again".
func TestG11RefusalDescribesVoters(t *testing.T) {
	runLastingTrial(t, 3, Options{}, func(s *trial) {
		defer s.Node(2).Full()()
		s.addPerson("carol")
		s.Node(1).Crash()
		s.Pass(45 * time.Second)
		text, _ := s.Node(3).Ask("/2/status")
		for _, want := range []string{"no master for 4", "node1.vc.test: does not answer", "no space left", `"no_quorum"`} {
			if !strings.Contains(string(text), want) {
				s.t.Errorf("no %q in %s", want, text)
			}
		}
		if public := s.Node(3).ready().Error(); !strings.Contains(public, "no master for 4") || strings.Contains(public, "node2") {
			s.t.Errorf("a stranger is told: %s", public)
		}
	})
}
