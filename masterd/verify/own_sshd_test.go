package verify

import (
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

func newFieldWithReach(t *testing.T, reach cluster.SSHReach) *field {
	f := newField(t)
	if reach != f.held.SSHReach {
		f.lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
		f.lab.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{SSHReach: &reach}})
		f.publish()
	}
	for _, a := range f.answers {
		if reach == cluster.ReachNone {
			a.Authorized = nil
		}
	}
	return f
}

func (f *field) hasLine(text string) bool {
	return slices.ContainsFunc(f.lines, func(l string) bool { return strings.Contains(l, text) })
}

// TestNoLoginFailsBetweenNodes, unless the option asks for it. Each of the 5 nodes connects to itself once.
func TestNoLoginFailsBetweenNodes(t *testing.T) {
	for reach, logins := range map[cluster.SSHReach]int32{cluster.ReachCandidates: 5, cluster.ReachMaster: 4, cluster.ReachNone: 0} {
		f := newFieldWithReach(t, reach)
		if ok, bad := f.run(); !ok || len(bad) > 0 || f.handshakes.Load() != logins+5 || f.hasLine(" 0 logins") || f.hasLine("Not checked: whether sshd") {
			t.Errorf("%s: %d handshakes, %q", reach, f.handshakes.Load(), f.lines)
		}
		f.opts = `{"all_pairs":true}`
		if f.run(); f.failures.Load() > 0 {
			t.Errorf("%s: %d logins fail", reach, f.failures.Load())
		}
		f.opts = `{"failing_logins":true}`
		if f.run(); f.failures.Load() == 0 {
			t.Errorf("%s: no login fails with the option", reach)
		}
	}
}

// TestAcceptedKeyOfCandidate: each candidate has its turn, and a key in a file is reported once.
func TestAcceptedKeyOfCandidate(t *testing.T) {
	for reach, runs := range map[cluster.SSHReach]int{cluster.ReachMaster: 2, cluster.ReachNone: 3} {
		f := newFieldWithReach(t, reach)
		f.ownSSHD = func(node cluster.NodeID, p rpc.OwnSSHDProbe, r *rpc.OwnSSHDResult) {
			if node == statetest.ID(4) && slices.Contains(p.KeysOf, statetest.ID(2)) {
				r.Accepted = []cluster.NodeID{statetest.ID(2), {99}}
			}
		}
		var all []string
		for range runs {
			_, bad := f.run()
			all = append(all, bad...)
		}
		want := "  - ERROR:ENODESSH:node:node4.lab.test:its sshd accepts the SSH key of node 'node2.lab.test' for root, although ssh_reach is " + string(reach)
		if !slices.Equal(all, []string{want}) {
			t.Errorf("%s: %q", reach, all)
		}
		f.opts, f.at(4).Foreign = `{"all_pairs":true}`, []string{f.node(2).Keys.SSH[0].Fingerprint()}
		if _, bad := f.run(); len(bad) != 1 || !strings.Contains(bad[0], "A line that Rolekey did not write") {
			t.Errorf("%s: %q", reach, bad)
		}
	}
}

func TestUnaskedSSHDIsNoRefusal(t *testing.T) {
	f := newField(t)
	f.ownSSHD = func(node cluster.NodeID, _ rpc.OwnSSHDProbe, r *rpc.OwnSSHDResult) {
		if node == statetest.ID(4) {
			r.Stranger, r.Error = rpc.LoginUndecided, "no\n\x1banswer"
		}
	}
	if ok, _ := f.run(); !ok || !f.hasLine("and 4 unauthorized logins") || !f.hasLine("refuses unauthorized keys on node4.lab.test (node4.lab.test: no ?answer)") {
		t.Errorf("%q", f.lines)
	}
}
