package verify

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestFactsOfNodes: each fault on a node's disk or in its environment is reported with its
// code and its node, and there are no other findings.
func TestFactsOfNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := map[string]cluster.Digest{"ssconf_master_node": {1}}
		for what, c := range map[string]struct {
			spoil func(f *field) rpc.NodeFacts
			want  string
		}{
			"a mode": {func(f *field) rpc.NodeFacts {
				return rpc.NodeFacts{Files: files, ModeFaults: fault.List{{Code: fault.WrongMode, Text: "/x has mode 0644, want at most 0600"}}}
			}, "ERROR:ENODEFILECHECK:node:node4.lab.test:/x has mode 0644"},
			"a copy": {func(f *field) rpc.NodeFacts {
				return rpc.NodeFacts{Files: files, Copies: []rpc.KeyCopy{{Path: "/root/key", Key: f.node(2).Keys.SSH[0]}}}
			}, "ERROR:ENODEKEY:node:node4.lab.test:A copy of the private SSH key of node2.lab.test"},
			"gossip": {func(f *field) rpc.NodeFacts {
				return rpc.NodeFacts{Files: files, Unreached: []cluster.NodeID{statetest.ID(2)}}
			}, "WARNING:ENODENET:node:node4.lab.test:gossip does not reach node2.lab.test"},
			"a full disk": {func(f *field) rpc.NodeFacts {
				old := map[string]cluster.Digest{"ssconf_master_node": {2}}
				return rpc.NodeFacts{Files: old, Unsaved: []string{"no space left on device", "roster: no space left on device"}}
			}, "ERROR:ENODEMAP:node:node4.lab.test:uses its candidate map but cannot save it: no space left on device"},
			"a missing file": {
				func(f *field) rpc.NodeFacts { return rpc.NodeFacts{} },
				"ERROR:ECLUSTERFILECHECK:cluster:None:File ssconf_master_node is missing from node(s) node4.lab.test",
			},
			"another file": {func(f *field) rpc.NodeFacts {
				return rpc.NodeFacts{Files: map[string]cluster.Digest{"ssconf_master_node": {2}}}
			}, "ERROR:ECLUSTERFILECHECK:cluster:None:File ssconf_master_node found with 2 different checksums (variant 1 on node1.lab.test"},
		} {
			f := newField(t)
			f.facts = map[cluster.NodeID]rpc.NodeFacts{statetest.ID(4): c.spoil(f)}
			ok, bad := f.run()
			if len(bad) != 1 || !strings.HasPrefix(strings.TrimPrefix(bad[0], "  - "), c.want) || ok != strings.HasPrefix(c.want, "WARNING") {
				t.Errorf("%s: %v %q", what, ok, bad)
			}
		}
	})
}

// TestLinkIsNotRepaired: the report does not claim a repair that is impossible.
func TestLinkIsNotRepaired(t *testing.T) {
	f := newField(t)
	faults := fault.List{{Code: fault.SymbolicLink, Text: "/x is a link"}, {Code: fault.WrongMode, Text: "/y has mode 0644"}}
	f.facts = map[cluster.NodeID]rpc.NodeFacts{statetest.ID(4): f.told(rpc.NodeFacts{ModeFaults: faults})}
	if _, got := f.run(); len(got) != 2 || f.report.Findings[0].Repair != RepairNone || f.report.Findings[1].Repair != RepairNode {
		t.Errorf("%q", got)
	}
}

// TestSoftwareDiffers: an unfinished upgrade is not an error.
func TestSoftwareDiffers(t *testing.T) {
	f := newField(t)
	f.at(4).Software = "2.0"
	if ok, bad := f.run(); !ok || len(bad) != 1 || !strings.Contains(bad[0], "WARNING:ENODEVERSION:cluster:None:finish the upgrade on ") {
		t.Errorf("%v %q", ok, bad)
	}
}

// TestUpgradeIsNoFault: during an upgrade, the file with the release's name differs, and some
// nodes lack files that only the newer release has. The report says where to continue.
func TestUpgradeIsNoFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for newer, want := range map[string]string{
			"v1.10.0":       "finish the upgrade on node1.lab.test, node2.lab.test, node3.lab.test, node6.lab.test: the nodes run v1.9.2 on ",
			"v1.9.2-3-gabc": "finish the upgrade on node1.lab.test, node2.lab.test, node3.lab.test, node6.lab.test: the nodes run v1.9.2 on ",
			"v1.8":          "finish the upgrade on node4.lab.test: the nodes run v1.8 on node4.lab.test; v1.9.2 on ",
			"abcdef0":       "finish the upgrade on the nodes with the older release: the nodes run abcdef0 on node4.lab.test; v1.9.2 on ",
		} {
			f := newField(t)
			f.facts = map[cluster.NodeID]rpc.NodeFacts{}
			for id, a := range f.answers {
				a.Software = "v1.9.2"
				facts := f.told(rpc.NodeFacts{})
				facts.Files["ssconf_release_version"] = cluster.Digest{9}
				if id == statetest.ID(4) {
					a.Software = newer
					facts.Files["ssconf_release_version"], facts.Files["ssconf_of_today"] = cluster.Digest{10}, cluster.Digest{1}
				}
				f.facts[id] = facts
			}
			if ok, bad := f.run(); !ok || len(bad) != 1 || !strings.HasPrefix(bad[0], "  - WARNING:ENODEVERSION:cluster:None:"+want) {
				t.Errorf("%v %q", ok, bad)
			}
			f.facts[statetest.ID(2)].Files["ssconf_release_version"] = cluster.Digest{66} // of the same release
			if _, bad := f.run(); len(bad) != 2 || !strings.Contains(bad[0]+bad[1], "File ssconf_release_version found with 2 different checksums") {
				t.Errorf("%q", bad)
			}
		}
	})
}

// TestVoterWithFullDisk: the remedy is to free space on the disk.
func TestVoterWithFullDisk(t *testing.T) {
	f := newField(t)
	f.voting = func(v *roles.View) {
		v.Trouble = func(id cluster.NodeID) string {
			return map[cluster.NodeID]string{statetest.ID(2): "no space left on device"}[id]
		}
	}
	_, bad := f.run()
	if len(bad) != 1 || !strings.HasSuffix(bad[0], "no space left on device") || !strings.HasPrefix(f.report.Findings[0].Row.Remedy, "on node2.lab.test: free space ") {
		t.Errorf("%q", bad)
	}
}

// TestClockAheadIsToldAsSuch: on a node whose clock is ahead, the map is always stale, so it
// refuses to report its state. The finding must name the clock.
func TestClockAheadIsToldAsSuch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stale := cluster.Errorf(cluster.CodeMapStale, "the candidate map is stale here")
		for clock, want := range map[time.Duration]string{
			time.Hour: "ENODETIME:node:node4.lab.test:Node time diverges by at least 3600.0s from master node time, so that its candidate map is stale there",
			0:         "ENODEMAP:node:node4.lab.test:its candidate map is stale",
		} {
			for _, tells := range []bool{false, true} {
				f := newField(t)
				if tells { // under policy best_effort
					f.at(4).Fresh, f.at(4).Time = false, f.lab.Now.Add(clock)
				} else {
					f.errs[statetest.ID(4)] = stale
					f.clocks = map[cluster.NodeID]time.Time{statetest.ID(4): f.lab.Now.Add(clock)}
				}
				if ok, bad := f.run(); ok || len(bad) != 1 || !strings.HasPrefix(bad[0], "  - ERROR:"+want) {
					t.Errorf("%s: %q", clock, bad)
				}
			}
		}
	})
}

// TestGossipIsToldOnce: a firewall around one node causes no findings about the others.
func TestGossipIsToldOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newField(t)
		f.facts = map[cluster.NodeID]rpc.NodeFacts{}
		for id := range f.answers {
			facts := f.told(rpc.NodeFacts{})
			for o := range f.answers {
				if o != id && (o == statetest.ID(4) || id == statetest.ID(4)) {
					facts.Unreached = append(facts.Unreached, o)
				}
			}
			f.facts[id] = facts
		}
		if _, bad := f.run(); len(bad) != 1 || !strings.HasPrefix(bad[0], "  - WARNING:ENODENET:node:node4.lab.test:gossip does not reach node1.lab.test, node2") {
			t.Errorf("%q", bad)
		}
	})
}

// TestVotersDiffer: raft and the map must have the same voters.
func TestVotersDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for what, c := range map[string]struct {
			spoil func(v *roles.View)
			want  string
		}{
			"a voter of the map alone": {func(v *roles.View) {
				v.RaftVoters, v.RaftNonvoters = slices.DeleteFunc(v.RaftVoters, func(id cluster.NodeID) bool { return id == statetest.ID(1) }), append(v.RaftNonvoters, statetest.ID(1))
			}, "ERROR:ECLUSTERCFG:node:node1.lab.test"},
			"no member": {func(v *roles.View) {
				oneVotes(v)
				v.RaftNonvoters = slices.DeleteFunc(v.RaftNonvoters, func(id cluster.NodeID) bool { return id == statetest.ID(3) })
			}, "ERROR:ECLUSTERCFG:node:node3.lab.test"},
			"a member too many": {func(v *roles.View) { v.RaftNonvoters = append(v.RaftNonvoters, statetest.ID(4)) }, "ERROR:ECLUSTERCFG:node:node4.lab.test"},
			"behind": {func(v *roles.View) {
				oneVotes(v)
				v.CaughtUp = func(id cluster.NodeID) bool { return id != statetest.ID(2) }
			}, "WARNING:ECLUSTERCFG:node:node2.lab.test"},
			"silent": {func(v *roles.View) { v.Reachable = func(id cluster.NodeID) bool { return id != statetest.ID(2) } }, "WARNING:ECLUSTERCFG:node:node2.lab.test"},
		} {
			f := newField(t)
			f.voting = c.spoil
			if _, bad := f.run(); len(bad) != 1 || !strings.HasPrefix(strings.TrimPrefix(bad[0], "  - "), c.want) {
				t.Errorf("%s: %q", what, bad)
			}
		}
	})
}

// TestOneVoterWithoutRecoveryKey: verify does not mention a recovery key that does not exist.
func TestOneVoterWithoutRecoveryKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newField(t)
		f.change(func(s *state.State) {
			s.Recovery = candmap.Recovery{}
			for id, n := range s.Nodes {
				n.Voter = id == s.Master
			}
		})
		f.voting = oneVotes
		f.run()
		if text := strings.Join(f.lines, "\n"); !strings.Contains(text, "because there is no recovery key") {
			t.Error(text)
		}
	})
}

// oneVotes takes the votes of all but the master away.
func oneVotes(v *roles.View) {
	v.MapVoters, v.RaftVoters = v.MapVoters[:1], v.RaftVoters[:1]
	v.RaftNonvoters = slices.Clone(v.Candidates[1:])
}

// TestNewVotersAreAwaited: after a change of roles verify ends when the cluster survives the
// loss of a voter, and says so if it does not.
func TestNewVotersAreAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newField(t)
		looks := 0
		f.voting = func(v *roles.View) {
			if looks++; looks < 4 {
				oneVotes(v)
			}
		}
		if ok, bad := f.run(); !ok || len(bad) > 0 || strings.Contains(strings.Join(f.lines, "\n"), "only one node votes") {
			t.Errorf("%q", f.lines)
		}
		f.voting = func(v *roles.View) { v.Reachable = func(id cluster.NodeID) bool { return id != statetest.ID(2) } }
		if f.run(); !strings.Contains(strings.Join(f.lines, "\n"), "no other voter may fail") {
			t.Errorf("one of three is silent: %q", f.lines)
		}
	})
}

// A node may name a peer twice, or one that is not in the cluster.
func TestGossipByWhatIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newField(t)
		f.facts = map[cluster.NodeID]rpc.NodeFacts{statetest.ID(4): {Unreached: []cluster.NodeID{statetest.ID(2), statetest.ID(2), statetest.ID(99)}}}
		var c check
		c.s, c.answers, c.opts.ErrorCodes, c.counts = f.lab.S, map[cluster.NodeID]rpc.NodeState{}, true, map[string]int{}
		found := map[cluster.NodeID]rpc.NodeFacts{}
		for id := range f.lab.S.Nodes {
			c.answers[id], found[id] = rpc.NodeState{}, f.facts[id]
		}
		var said []string
		c.out = func(line string) { said = append(said, line) }
		c.checkGossip(found)
		c.writePending()
		if len(said) != 1 || !strings.HasPrefix(said[0], "  - WARNING:ENODENET:node:node4.lab.test:gossip does not reach node2.lab.test: ") {
			t.Errorf("%q", said)
		}
	})
}

// TestFactsAreAskedOnce: if all is well there is nothing to wait for.
func TestFactsAreAskedOnce(t *testing.T) {
	f := newField(t)
	var asked atomic.Int32
	f.telling = func(cluster.NodeID, *rpc.NodeFacts) { asked.Add(1) }
	if ok, bad := f.run(); !ok || len(bad) > 0 || int(asked.Load()) != len(f.answers)-1 { // one is offline
		t.Errorf("of %d nodes, %d were asked: %q", len(f.answers), asked.Load(), bad)
	}
}
