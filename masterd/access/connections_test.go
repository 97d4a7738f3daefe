package access

import (
	"net/netip"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

func TestSessionMayOutliveARenewal(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	old := w.S.HeadMap().Candidates[1].SSH[0].Fingerprint()
	w.renewKey(2, 1)
	listWith := func(from int, holder remaining.Holder) remaining.List {
		w.hear(1, 2, 3)
		c := rpc.SSHConnection{PID: 50, Key: old, From: netip.AddrPortFrom(w.S.Node(statetest.ID(from)).Addresses[0], 50000)}
		w.report(4, rpc.AccessReport{Logins: rpc.LoginsReport{Connections: []rpc.SSHConnection{c}}})
		in := w.observe()
		in.Revocations.Keys = slices.Clone(in.Revocations.Keys)
		in.Revocations.Keys[0].Holder = holder
		return ListRemaining(in)
	}
	own := remaining.Holder{Kind: remaining.Node, Name: string(statetest.Name(2))}
	if list := slices.Concat(listWith(2, own), listWith(3, remaining.SharedSSHKey)); len(list) > 0 {
		t.Errorf("from a holder of the new key: %v", list)
	}
	if !listWith(3, own).IsPending() || !listWith(4, remaining.SharedSSHKey).IsPending() {
		t.Error("a connection from another node is not open")
	}
	w.setFlags(2, state.FlagPatch{Drained: new(true), MasterCandidate: new(false)})
	if !listWith(2, own).IsPending() {
		t.Error("the connection of a demoted node is not open")
	}
}

// A demotion and a promotion also give a candidate a new key, but its old sessions must end.
func TestG4SecondPromotionIsNoRenewal(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	old := w.S.Node(statetest.ID(2)).Keys.SSH[0].Fingerprint()
	w.setFlags(2, state.FlagPatch{MasterCandidate: new(false)})
	w.Promote(2)
	w.hear(1, 2, 3)
	c := rpc.SSHConnection{PID: 50, Key: old, From: netip.AddrPortFrom(statetest.Addr(2), 50000)}
	w.report(4, rpc.AccessReport{Logins: rpc.LoginsReport{Connections: []rpc.SSHConnection{c}}})
	w.wantList(t, "with a session of the old key", "node2 connection node4 not-enforced open")
}
