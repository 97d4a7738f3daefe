package reach

import (
	"io"
	"reflect"
	"slices"
	"testing"

	"rolekey/candmap"
	"rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/noded/sshprobe"
	"rolekey/rpc"
)

// TestAuthorizedKeysAreNotOffered: candidate 2 shares the master's key, and 4 that of 3.
func TestAuthorizedKeysAreNotOffered(t *testing.T) {
	m := &candmap.Map{Master: cluster.NodeID{1}}
	var all []cluster.NodeID
	for i := range 4 {
		all = append(all, cluster.NodeID{byte(i + 1)})
		m.Candidates = append(m.Candidates, candmap.Candidate{UUID: all[i], SSH: []cluster.SSHKey{candmaptest.SSHKey("ssh", i/2)}})
	}
	for reach, want := range map[cluster.SSHReach][]cluster.NodeID{cluster.ReachCandidates: nil, cluster.ReachMaster: {{3}}, cluster.ReachNone: {{1}, {3}}} {
		m.SSHReach = reach
		if keys, owners := listForbiddenKeys(m, all); !slices.Equal(owners, want) || len(keys) != len(want) {
			t.Errorf("%s: the keys of %v, want %v", reach, owners, want)
		}
	}
}

func TestReadOffers(t *testing.T) {
	for _, c := range []struct {
		accepted []bool
		err      error
		want     rpc.OwnSSHDResult
	}{
		{[]bool{false, false, false}, nil, rpc.OwnSSHDResult{Stranger: rpc.LoginRefused}},
		{[]bool{false, false, true}, nil, rpc.OwnSSHDResult{Stranger: rpc.LoginRefused, Accepted: []cluster.NodeID{{2}}}},
		{[]bool{true, true, true}, nil, rpc.OwnSSHDResult{Stranger: rpc.LoginAdmitted}},
		{nil, sshprobe.ErrNoKeyNeeded, rpc.OwnSSHDResult{Stranger: rpc.LoginAdmitted}},
		{[]bool{false}, io.EOF, rpc.OwnSSHDResult{Stranger: rpc.LoginRefused, Error: "EOF"}},
		{nil, io.EOF, rpc.OwnSSHDResult{Stranger: rpc.LoginUndecided, Error: "EOF"}},
	} {
		if got := readOffers(c.accepted, c.err, []cluster.NodeID{{1}, {2}}); !reflect.DeepEqual(*got, c.want) {
			t.Errorf("%v, %v: %+v, want %+v", c.accepted, c.err, *got, c.want)
		}
	}
}
