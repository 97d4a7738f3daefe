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

func TestNoticeNamesNodesWithoutLogin(t *testing.T) {
	const all = "node1.lab.test, node2.lab.test, node3.lab.test, node4.lab.test, node6.lab.test"
	for name, c := range map[string]struct {
		reach cluster.SSHReach
		edit  func(f *field)
		want  string
	}{
		"every node is tried": {reach: cluster.ReachCandidates},
		"a login fails":       {cluster.ReachCandidates, func(f *field) { f.logins = func(_, _ cluster.NodeID) string { return "no" } }, ""},
		"none":                {cluster.ReachNone, nil, all + " (ssh_reach=none)."},
		"logins that must fail": {
			cluster.ReachNone, func(f *field) { f.opts = `{"failing_logins":true}` }, all + " (ssh_reach=none).",
		},
		"master": {cluster.ReachMaster, func(f *field) { f.opts = `{"all_pairs":true}` }, "node1.lab.test (ssh_reach=master)."},
		"one candidate can try": {
			cluster.ReachCandidates, func(f *field) { f.noProbes = map[cluster.NodeID]bool{statetest.ID(2): true, statetest.ID(3): true} },
			"node1.lab.test (no other master candidate could try).",
		},
		"no candidate can try": {cluster.ReachCandidates, func(f *field) { f.logins = nil }, all + " (no other master candidate could try)."},
		"no SSH setup":         {cluster.ReachCandidates, func(f *field) { f.lab.S.Params.SSHSetup = false }, all + " (the cluster does not manage SSH)."},
	} {
		f := newFieldWithReach(t, c.reach)
		if c.edit != nil {
			c.edit(f)
		}
		f.run()

		var got []string
		for _, line := range f.lines {
			if rest, ok := strings.CutPrefix(line, "  - NOTICE: Not checked: whether a login runs a command on "); ok {
				got = append(got, rest)
			}
		}
		if strings.Join(got, "\n") != c.want {
			t.Errorf("%s: got the notices %q, want %q", name, got, c.want)
		}
	}
}

func TestStoppedSSHDIsReportedOnce(t *testing.T) {
	const warning = "  - WARNING:ENODESSH:node:node4.lab.test:sshd does not listen"
	const failure = "  - ERROR:ENODESSH:node:node4.lab.test:ssh communication"
	for name, c := range map[string]struct {
		reach      cluster.SSHReach
		isCertain  bool   // the node reports that its sshd is stopped
		loginError string // the result of logins to the node
		want       string // the beginning of the only error or warning
	}{
		"no login is tried":    {cluster.ReachNone, true, "", warning},
		"logins fail":          {cluster.ReachCandidates, true, "connection refused", failure},
		"logins work":          {cluster.ReachCandidates, true, "", ""},
		"the node cannot tell": {cluster.ReachNone, false, "", ""},
	} {
		f := newFieldWithReach(t, c.reach)
		f.at(4).SSHDStopped = c.isCertain
		f.logins = func(_, to cluster.NodeID) string {
			return map[cluster.NodeID]string{statetest.ID(4): c.loginError}[to]
		}
		f.ownSSHD = func(node cluster.NodeID, _ rpc.OwnSSHDProbe, r *rpc.OwnSSHDResult) {
			if node == statetest.ID(4) {
				r.Stranger, r.Error = rpc.LoginUndecided, "no listener"
			}
		}

		_, rows := f.run()
		if len(rows) != min(1, len(c.want)) || !strings.HasPrefix(strings.Join(rows, ""), c.want) {
			t.Errorf("%s: got %q, want only %q", name, rows, c.want)
		}
		if got, want := f.hasLine("whether sshd refuses unauthorized keys on node4"), c.want == ""; got != want {
			t.Errorf("%s: the notice about unauthorized keys is shown: %t, want %t", name, got, want)
		}
	}
}

func TestSharedHostKeysWithoutReach(t *testing.T) {
	shared := []cluster.SSHKey{statetest.SSHKey(2, "host")}
	for name, c := range map[string]struct {
		inRoster, inUse bool
		warnings        int
	}{
		"own keys":          {false, false, 0},
		"in the roster":     {true, true, 1},
		"only sshd uses it": {false, true, 1},
	} {
		f := newFieldWithReach(t, cluster.ReachNone)
		if c.inRoster {
			f.lab.Do(state.KindNodeAddress, state.NodeAddress{Node: statetest.ID(4), HostKeys: &shared})
			f.publish()
		}
		for id, a := range f.answers {
			a.Authorized, a.HostKeys = nil, f.lab.S.Node(id).HostKeys
		}
		if c.inUse {
			f.at(4).HostKeys = shared
		}

		_, rows := f.run()
		isOther := func(row string) bool {
			return !strings.HasPrefix(row, "  - WARNING:ENODESSH:node:node4.lab.test:has the host key") || !strings.Contains(row, "of node node2.lab.test")
		}
		if len(rows) != c.warnings || slices.ContainsFunc(rows, isOther) {
			t.Errorf("%s: got %q, want %d warnings about node2's key on node4", name, rows, c.warnings)
		}
	}
}
