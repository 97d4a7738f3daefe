package access

import (
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

func fingerprint(name string) string { return sshkeys.Fingerprint(statetest.SSHKey(1, name)) }

// newState has alice, the removed bob, and two candidates that share a key.
func newState() *state.State {
	s := &state.State{Nodes: map[cluster.NodeID]*state.Node{}}
	s.Admins = []state.Admin{{Name: "alice", SSH: []cluster.SSHKey{statetest.SSHKey(1, "alice")}}}
	for _, name := range []string{"alice", "bob"} { // alice was added again
		holder := remaining.Holder{Kind: remaining.Person, Name: name}
		s.Revocations.Keys = append(s.Revocations.Keys, state.RevokedKey{Holder: holder, Credential: remaining.SSHKey, Fingerprint: fingerprint(name)})
	}
	for i := 1; i <= 2; i++ {
		s.Nodes[statetest.ID(i)] = &state.Node{
			UUID: statetest.ID(i), Name: statetest.Name(i), Addresses: []netip.Addr{netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})},
			Flags: cluster.Flags{MasterCandidate: true}, Keys: &state.CandidateKeys{SSH: []cluster.SSHKey{statetest.SSHKey(1, "shared")}},
		}
	}
	return s
}

func TestNames(t *testing.T) {
	for want, c := range map[string]rpc.SSHConnection{
		"person alice, " + fingerprint("alice"):         {Key: fingerprint("alice")},
		"person bob (revoked), " + fingerprint("bob"):   {Key: fingerprint("bob")},
		"node node2.lab.test, " + fingerprint("shared"): {Key: fingerprint("shared"), From: netip.MustParseAddrPort("192.0.2.2:9")},
		"unknown, " + fingerprint("shared"):             {Key: fingerprint("shared"), From: netip.MustParseAddrPort("192.0.2.3:9")},
		"unknown, " + fingerprint("stranger"):           {Key: fingerprint("stranger")},
		"unknown, password":                             {Method: "password"},
		"unknown (possibly alice, bob), unknown":        {Possible: []string{fingerprint("bob"), fingerprint("alice")}},
		"unknown, unknown":                              {Key: "alice", Method: "\x1b[2J", Possible: []string{fingerprint("bob"), "alice"}},
	} {
		list := ListConnections(newState(), map[cluster.NodeID]ConnectionsAnswer{
			statetest.ID(1): {Logins: rpc.LoginsReport{Connections: []rpc.SSHConnection{c}}}, statetest.ID(2): {},
		})
		if got := list.Sessions[0].DescribeOwner() + ", " + list.Sessions[0].DescribeKey(); got != want || len(list.Problems) > 0 {
			t.Errorf("%s, want %s; %v", got, want, list.Problems)
		}
	}
}

// TestLeftScope: node 1 has left alice's scope, and node 2 has not.
func TestLeftScope(t *testing.T) {
	s, a := newState(), ConnectionsAnswer{Logins: rpc.LoginsReport{Connections: []rpc.SSHConnection{{Key: fingerprint("alice")}}}}
	s.Revocations.Nodes = state.NodeTable{statetest.ID(1), statetest.ID(2)}
	s.Revocations.Partial = []state.RevokedKey{{Fingerprint: fingerprint("alice"), Reach: state.Reach{Scoped: true, Bits: []byte{0x80}}}}
	if list := ListConnections(s, map[cluster.NodeID]ConnectionsAnswer{statetest.ID(1): a, statetest.ID(2): a}).Sessions; !list[0].Revoked || list[1].Revoked {
		t.Errorf("%+v", list)
	}
}

// TestIncomplete: whatever is wrong with one node, it is named, and the other one is listed.
func TestIncomplete(t *testing.T) {
	flood := slices.Repeat([]rpc.SSHConnection{{Since: time.Date(9999, 12, 31, 23, 0, 0, 0, time.FixedZone("", -7200))}}, maxListedConnections+1)
	for want, a := range map[string]*ConnectionsAnswer{
		"has not answered": nil,
		"no route":         {Err: errors.New("no route")},
		"is too old":       {Err: cluster.Errorf(cluster.CodeTooOld, "its noded is too old")},
		"only 2048":        {Logins: rpc.LoginsReport{Connections: flood}},
		`a\nb`:             {Logins: rpc.LoginsReport{Problems: slices.Repeat([]string{strings.Repeat("a\nb", 999)}, 99)}},
	} {
		answers := map[cluster.NodeID]ConnectionsAnswer{statetest.ID(2): {Logins: rpc.LoginsReport{Connections: []rpc.SSHConnection{{PID: 7}}}}}
		if a != nil {
			answers[statetest.ID(1)] = *a
		}
		list := ListConnections(newState(), answers)
		p := list.Problems[0]
		if p.Node != statetest.Name(1) || !strings.Contains(p.Problem, want) || len(p.Problem) > maxProblemText || len(list.Problems) > maxListedProblems {
			t.Errorf("%s: %v", want, list.Problems)
		}
		if _, err := json.Marshal(list); err != nil || list.Sessions[len(list.Sessions)-1].PID != 7 {
			t.Errorf("%s: the other node is missing; %v", want, err)
		}
	}
}
