package verify

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"rolekey/cluster"
	"rolekey/internal/report/readiness"
	"rolekey/masterd/hooks"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

const failingLogins = `{"failing_logins":true}`

// countOpen verifies, stores the result as the verify job does, and returns the number of open findings of
// the given check.
func (f *field) countOpen(check state.VerifyCheck) int {
	f.t.Helper()
	f.run()
	var found state.OpenFindings
	for _, one := range f.report.Findings {
		found = append(found, one.Open...)
	}
	open, err := state.MergeOpenFindings(f.report.Kept, found)
	if err != nil {
		f.t.Fatal(err)
	}

	f.lab.S.LastVerify = &state.VerifyResult{FailedLogins: f.report.Coverage.FailedLogins, Open: open}
	return len(slices.DeleteFunc(slices.Clone(open), func(e state.OpenFinding) bool { return e.Check != check }))
}

// reset removes all faults and obstacles that the tests in this file cause.
func (f *field) reset() {
	*f = field{t: f.t, lab: f.lab, opts: f.opts, errs: map[cluster.NodeID]error{}, logins: func(_, _ cluster.NodeID) string { return "" }}
	f.publish()
}

func tellOf(i int, change func(*rpc.NodeFacts)) func(*field) {
	return func(f *field) {
		f.telling = func(node cluster.NodeID, facts *rpc.NodeFacts) {
			if node == statetest.ID(i) {
				change(facts)
			}
		}
	}
}

func stopNode(i int) func(*field) {
	return func(f *field) { f.errs[statetest.ID(i)] = errors.New("down") }
}

func failLogins(from, to int) func(*field) {
	return func(f *field) {
		f.logins = func(a, b cluster.NodeID) string {
			return map[bool]string{true: "connect: no route"}[b == statetest.ID(to) && (from == 0 || a == statetest.ID(from))]
		}
	}
}

// answerProbes changes the outcomes of the unauthorized attempts that node 4 makes on node 2.
func answerProbes(call cluster.Code, login rpc.LoginOutcome) func(*field) {
	return func(f *field) {
		f.strangers = func(from cluster.NodeID, r *rpc.ProbeReply) error {
			if from == statetest.ID(4) && len(r.Calls) > 0 && r.Calls[0].Node == statetest.ID(2) {
				r.Calls[0].Identity = call
				for i := range r.Logins {
					r.Logins[i].Outcome = login
				}
			}
			return nil
		}
	}
}

var copyKey = tellOf(2, func(facts *rpc.NodeFacts) { facts.Copies = []rpc.KeyCopy{{Path: "/root/id"}} })

// TestFindingStaysUntilItsCheckRuns causes a fault on node 2, and then removes it. The finding must
// outlast each run with an obstacle to its check, and end with the first run that has none.
func TestFindingStaysUntilItsCheckRuns(t *testing.T) {
	type step = func(*field)
	node2 := statetest.ID(2)
	var (
		lock      step = func(f *field) { f.at(2).MasterdLocked = true }
		plain     step = func(f *field) { f.opts = `{}` }
		panicking step = func(f *field) { f.voting = func(*roles.View) { panic("a bug") } }
		noLogins  step = func(f *field) { f.logins = nil }
	)

	for _, c := range []struct {
		check     state.VerifyCheck
		fault     step
		obstacles []step
	}{
		{state.CheckState, func(f *field) { f.at(2).SSHDStopped, f.logins = true, nil }, nil},
		{state.CheckKeyCopies, copyKey, []step{tellOf(2, func(facts *rpc.NodeFacts) { facts.Unsearched = []string{"/root"} })}},
		{state.CheckAuthorizedKeys, func(f *field) { f.at(2).Foreign = []string{"SHA256:a"} }, []step{
			func(f *field) { f.at(2).Authorized, f.at(2).BlockFaults = nil, refuseLogins("unreadable") },
		}},
		{state.CheckMasterd, func(f *field) { f.at(2).Client = f.at(3).Client }, []step{lock, func(f *field) { f.at(2).Client = nil }}},
		{
			state.CheckCandidate,
			tellOf(2, func(facts *rpc.NodeFacts) {
				facts.StartFiles.Faults = []readiness.FileFault{{Kind: readiness.KindKeyring}}
			}),
			[]step{lock, tellOf(2, func(facts *rpc.NodeFacts) { facts.StartFiles.Unchecked = "timed out" })},
		},
		{
			state.CheckMachine,
			tellOf(2, func(facts *rpc.NodeFacts) { facts.Machine = []rpc.CheckFinding{{Check: rpc.CheckFiles, Text: "wrong"}} }),
			[]step{tellOf(2, func(facts *rpc.NodeFacts) { facts.MachineUnchecked = true })},
		},
		{
			state.CheckDerivedFiles,
			tellOf(2, func(facts *rpc.NodeFacts) { facts.Files["ssconf_master_node"] = cluster.Digest{2} }),
			[]step{tellOf(2, func(facts *rpc.NodeFacts) { facts.Unsaved = []string{"full"} })},
		},
		{
			state.CheckHooks,
			func(f *field) {
				f.scripts = hooks.Report{{Node: statetest.Name(2), HookResult: rpc.HookResult{Status: rpc.HookRefused}}}
			},
			[]step{func(f *field) { f.scripts = hooks.Report{{Node: statetest.Name(2), Unasked: "timed out"}} }},
		},
		{state.CheckOwnSSHD, func(f *field) { f.takesAll, f.opts = map[cluster.NodeID]bool{node2: true}, `{}` }, []step{func(f *field) {
			f.ownSSHD = func(_ cluster.NodeID, _ rpc.OwnSSHDProbe, r *rpc.OwnSSHDResult) {
				*r = rpc.OwnSSHDResult{Error: "timed out"}
			}
		}}},
		{state.CheckUnknownKey, func(f *field) { f.takesAll = map[cluster.NodeID]bool{node2: true} }, []step{plain, noLogins}},
		{state.CheckUnknownKey, answerProbes(cluster.CodeNotInMap, rpc.LoginAdmitted), []step{
			plain, stopNode(4), answerProbes(cluster.CodeNotInMap, rpc.LoginUndecided),
		}},
		{state.CheckRefusedCalls, answerProbes(rpc.ProbeServed, rpc.LoginRefused), []step{stopNode(4), answerProbes(cluster.CodeBusy, rpc.LoginRefused)}},
		{state.CheckRefusedCalls, func(f *field) { f.gullible = map[cluster.NodeID]bool{node2: true} }, nil},
		{state.CheckLogin, failLogins(0, 2), []step{noLogins}},
		{state.CheckFailedLogins, failLogins(2, 4), []step{stopNode(4)}},
		{state.CheckConnection, func(f *field) {
			f.connects = func(from, to cluster.NodeID) (rpc.ProbeReply, error) {
				return rpc.ProbeReply{MasterdError: map[bool]string{true: "no route"}[from == node2 && to == statetest.ID(3)]}, nil
			}
		}, []step{stopNode(3)}},
	} {
		t.Run(string(c.check), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newField(t)
				f.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
				f.publish()
				f.opts = allPairs
				c.fault(f)
				found := f.countOpen(c.check)
				if found == 0 {
					t.Fatalf("the fault is not found: %q", f.lines)
				}

				for i, obstacle := range append(c.obstacles, stopNode(2), panicking) {
					f.reset()
					f.opts = allPairs
					obstacle(f)
					f.countOpen(c.check)
					if !slices.ContainsFunc(f.report.Kept, func(e state.OpenFinding) bool { return e.Check == c.check }) || !f.hasLine("Not checked again") {
						t.Fatalf("obstacle %d: the finding has ended, or the report does not say that it stays: %q", i, f.lines)
					}
				}

				f.reset()
				f.opts = map[bool]string{true: failingLogins, false: `{}`}[c.check.NeedsFailingLogins()]
				if f.countOpen(c.check); len(f.lab.S.LastVerify.Open) > 0 {
					t.Errorf("after the check: got %+v, want no finding", f.lab.S.LastVerify.Open)
				}
			})
		})
	}
}

// TestWhatEndsAFindingWithoutItsCheck: the node is down during the second run.
func TestWhatEndsAFindingWithoutItsCheck(t *testing.T) {
	remove := func(i int) func(*field) {
		return func(f *field) { f.lab.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(i)}) }
	}
	openToNode4 := func(f *field) {
		f.opts = allPairs
		answerProbes(cluster.CodeNotInMap, rpc.LoginAdmitted)(f)
	}

	for name, c := range map[string]struct {
		check         state.VerifyCheck
		node          int
		fault, change func(*field)
		want          int
	}{
		"nothing":                    {state.CheckLogin, 4, failLogins(0, 4), func(*field) {}, 1},
		"a removal":                  {state.CheckLogin, 4, failLogins(0, 4), remove(4), 0},
		"no logins between nodes":    {state.CheckLogin, 4, failLogins(0, 4), func(f *field) { f.setReach(cluster.ReachNone) }, 0},
		"the removal of the witness": {state.CheckUnknownKey, 2, openToNode4, remove(4), 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newField(t)
			f.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
			f.publish()
			c.fault(f)
			if got := f.countOpen(c.check); got != 1 {
				t.Fatalf("%s: got %d findings for the fault, want 1", name, got)
			}

			c.change(f)
			f.reset()
			stopNode(c.node)(f)
			if got := f.countOpen(c.check); got != c.want {
				t.Errorf("%s: got %d findings, want %d", name, got, c.want)
			}
		})
	}
}

// TestPartialSearchEndsItsOwnFinding: a directory that is always too large must not keep a finding for ever.
func TestPartialSearchEndsItsOwnFinding(t *testing.T) {
	f := newField(t)
	for _, copies := range [][]rpc.KeyCopy{{{Path: "/root/id"}}, nil} {
		tellOf(2, func(facts *rpc.NodeFacts) { facts.Copies, facts.Unsearched = copies, []string{"/root"} })(f)
		if got := f.countOpen(state.CheckKeyCopies); got != len(copies) {
			t.Errorf("got %d findings, want %d", got, len(copies))
		}
	}
}

// TestStrayLinesEndNodeByNode: one finding of the report names lines on two nodes.
func TestStrayLinesEndNodeByNode(t *testing.T) {
	f := newField(t)
	key := statetest.SSHKey(1, "alice")
	f.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	f.lab.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", SSH: []cluster.SSHKey{key}}})
	f.publish()

	line := []rpc.RootKey{{Key: key, File: "keys", Line: 1}}
	f.rootKeys = map[cluster.NodeID][]rpc.RootKey{statetest.ID(2): line, statetest.ID(4): line}
	if got := f.countOpen(state.CheckRootKeys); got != 2 {
		t.Fatalf("got %d open findings, want one for each node", got)
	}

	f.reset()
	stopNode(4)(f)
	f.countOpen(state.CheckRootKeys)
	const want = "in lines that Rolekey did not write: line 1 of keys on node4.lab.test"
	if kept := f.report.Kept; len(kept) != 1 || kept[0].Finding.Subjects[0].Detail != want {
		t.Errorf("got %+v, want only %q", kept, want)
	}

	f.reset()
	if got := f.countOpen(state.CheckRootKeys); got != 0 {
		t.Errorf("got %d open findings after both nodes were checked, want none", got)
	}
}
