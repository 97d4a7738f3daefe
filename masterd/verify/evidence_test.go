package verify

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// equipped is a field with grants, autolock and a cluster address.
type equipped struct {
	*granted
	forbidden rpc.SSHProbeResult // the result of node 3's login to node 4 while ssh_reach is none
}

func newEquipped(t *testing.T) *equipped {
	t.Helper()
	f := &equipped{granted: newGranted(t)}
	f.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	f.lab.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", Recipient: ageKey(t)}})
	f.lab.Do(state.KindLock, state.LockChange{On: new(true)})
	f.lab.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{
		SSHKeyStorage: new(cluster.StorageAgent),
		MasterAddress: &cluster.MasterAddress{Address: netip.MustParsePrefix("192.0.2.9/24"), Netdev: "eth0"},
	}})
	f.lab.Do(state.KindLock, state.LockChange{Exposed: &[]cluster.NodeID{}})
	f.repair()
	return f
}

// repair removes all faults and obstacles.
func (f *equipped) repair() {
	f.reset()
	f.opts = failingLogins
	f.spoil, f.silent, f.forbidden = nil, nil, rpc.SSHProbeResult{Forbidden: rpc.LoginRefused}
	f.at(1).MasterAddress = &rpc.AddressState{Address: "192.0.2.9/24", Netdev: "eth0", Held: true}
}

// SSHProbe implements Asker.
func (f *equipped) SSHProbe(ctx context.Context, node cluster.NodeID, r rpc.SSHProbeRequest) (rpc.SSHProbeReply, error) {
	if f.held.SSHReach != cluster.ReachNone {
		return f.field.SSHProbe(ctx, node, r)
	}

	result := rpc.SSHProbeResult{Forbidden: rpc.LoginRefused}
	if node == statetest.ID(3) && r.Targets[0].Node == statetest.ID(4) {
		result = f.forbidden
	}
	result.Node = r.Targets[0].Node
	return rpc.SSHProbeReply{Results: []rpc.SSHProbeResult{result}}, nil
}

// verify stores the result of a run as the verify job does. It reports whether the run has found, and
// whether it has kept, a finding of the given check.
func (f *equipped) verify(check state.VerifyCheck) (isFound, isKept bool) {
	f.t.Helper()
	report, err := Run(f.t.Context(), f, f.view, json.RawMessage(f.opts), func() time.Time { return f.lab.Now }, func(string) {})
	if err != nil {
		f.t.Fatal(err)
	}

	var found state.OpenFindings
	for _, one := range report.Findings {
		found = append(found, one.Open...)
	}
	open, err := state.MergeOpenFindings(report.Kept, found)
	if err != nil {
		f.t.Fatal(err)
	}
	f.lab.S.LastVerify = &state.VerifyResult{FailedLogins: report.Coverage.FailedLogins, Open: open}

	isOfCheck := func(e state.OpenFinding) bool { return e.Check == check }
	return slices.ContainsFunc(found, isOfCheck), slices.ContainsFunc(report.Kept, isOfCheck)
}

// TestEvidenceOfEachCheck causes a fault and removes it. The finding must outlast each obstacle, and end
// with a run under the last condition.
func TestEvidenceOfEachCheck(t *testing.T) {
	type step = func(*equipped)
	on := func(change func(*field)) step { return func(f *equipped) { change(f.field) } }
	failLock := func(err error) step {
		return func(f *equipped) { f.lockErrs = map[cluster.NodeID]error{statetest.ID(2): err} }
	}
	setTPM := func(status rpc.TPMStatus) step {
		return func(f *equipped) { f.tpm = map[cluster.NodeID]rpc.TPMState{statetest.ID(2): {Status: status}} }
	}
	answerForbidden := func(outcome rpc.LoginOutcome, age int) step {
		return func(f *equipped) { f.forbidden = rpc.SSHProbeResult{Forbidden: outcome, AgeSeconds: age} }
	}
	answerAllProbes := func(call cluster.Code, login rpc.LoginOutcome) step {
		return func(f *equipped) {
			f.opts = allPairs
			answerProbes(call, login)(f.field)
		}
	}

	var (
		nothing    step = func(*equipped) {}
		lock       step = func(f *equipped) { f.at(2).MasterdLocked = true }
		loseGrant  step = func(f *equipped) { f.spoil = func(r *rpc.GrantsReport) { r.Grants[0].Missing = true } }
		admitNode3 step = func(f *equipped) {
			f.setReach(cluster.ReachNone)
			f.repair()
			f.opts, f.forbidden.Forbidden = allPairs, rpc.LoginAdmitted
		}
		reuseLogins step = func(f *equipped) {
			f.strangers = func(_ cluster.NodeID, r *rpc.ProbeReply) error {
				for i := range r.Logins {
					r.Logins[i].AgeSeconds = 3
				}
				return nil
			}
		}
	)
	down, timeout := failLock(cluster.Errorf(cluster.CodeUnavailable, "down")), failLock(context.DeadlineExceeded)

	for name, c := range map[string]struct {
		check     state.VerifyCheck
		fault     step
		obstacles []step
		end       step
	}{
		"lock": {state.CheckLock, failLock(errors.New("full")), []step{down, timeout, lock, on(stopNode(2))}, nothing},
		"tpm":  {state.CheckTPM, setTPM(rpc.TPMStale), []step{down, timeout, lock, setTPM(rpc.TPMUnknown)}, nothing},
		"services": {state.CheckServices, loseGrant, []step{
			func(f *equipped) { f.silent = context.DeadlineExceeded }, on(stopNode(4)),
		}, nothing},
		"lost grant": {state.CheckServices, loseGrant, nil, func(f *equipped) {
			f.lab.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(4), DelTags: []string{"db"}})
			f.repair()
			stopNode(4)(f.field)
		}},
		"gossip": {
			state.CheckGossip,
			on(tellOf(2, func(facts *rpc.NodeFacts) { facts.Unreached = []cluster.NodeID{statetest.ID(4)} })),
			[]step{on(stopNode(2)), on(stopNode(4))},
			nothing,
		},
		"address": {state.CheckAddress, func(f *equipped) { f.at(4).MasterAddress = f.at(1).MasterAddress }, []step{on(stopNode(4))}, nothing},
		"authorized keys": {state.CheckAuthorizedKeys, func(f *equipped) { f.at(4).Foreign = []string{"SHA256:a"} }, []step{
			func(f *equipped) { f.at(4).SSHSetup = false },
		}, nothing},
		"forbidden login": {state.CheckForbiddenLogin, admitNode3, []step{
			func(f *equipped) { f.opts = `{}` },
			answerForbidden(rpc.LoginUndecided, 0), answerForbidden(rpc.LoginRefused, 3), on(stopNode(3)), on(stopNode(4)),
			func(f *equipped) { // the login does not arrive because sshd is stopped
				f.forbidden.Forbidden = rpc.LoginCutOff
				f.ownSSHD = func(_ cluster.NodeID, _ rpc.OwnSSHDProbe, r *rpc.OwnSSHDResult) { r.Stranger = rpc.LoginCutOff }
			},
		}, nothing},
		"forbidden login, firewall": {state.CheckForbiddenLogin, admitNode3, nil, answerForbidden(rpc.LoginCutOff, 0)},
		"unknown key, firewall": {
			state.CheckUnknownKey, answerAllProbes(cluster.CodeNotInMap, rpc.LoginAdmitted),
			[]step{reuseLogins},
			on(answerProbes(cluster.CodeNotInMap, rpc.LoginCutOff)),
		},
		"refused calls, firewall": {
			state.CheckRefusedCalls, answerAllProbes(rpc.ProbeServed, rpc.LoginRefused), nil,
			on(answerProbes(cluster.CodeUnavailable, rpc.LoginRefused)),
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newEquipped(t)
				c.fault(f)
				if isFound, _ := f.verify(c.check); !isFound {
					t.Fatal("the fault is not found")
				}

				for i, obstacle := range c.obstacles {
					f.repair()
					obstacle(f)
					if _, isKept := f.verify(c.check); !isKept {
						t.Fatalf("obstacle %d: the finding has ended", i)
					}
				}

				f.repair()
				c.end(f)
				if isFound, isKept := f.verify(c.check); isFound || isKept {
					t.Errorf("got %+v, want no finding of the check", f.lab.S.LastVerify.Open)
				}
			})
		})
	}
}
