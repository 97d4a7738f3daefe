package cli

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

func TestSessions(t *testing.T) {
	m := foundCluster(t)
	bob, from := sshkeys.Fingerprint(statetest.SSHKey(1, "bob")), netip.MustParseAddrPort("198.51.100.7:40000")
	m.b.Logins = map[cluster.NodeID]rpc.LoginsReport{
		statetest.ID(1): {Connections: []rpc.SSHConnection{{PID: 7, From: from, Key: bob}, {PID: 8, From: from}}},
		statetest.ID(2): {},
	}
	out := strings.Join(strings.Fields(m.want(Cluster, "sessions")), " ")
	for _, want := range []string{"node1.lab.test person bob " + bob + " 198.51.100.7", "node1.lab.test unknown unknown 198.51.100.7"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in %s", want, out)
		}
	}
	delete(m.b.Logins, statetest.ID(2))
	r := m.run(Cluster, "sessions", "--json")
	var list wire.Sessions
	if err := json.Unmarshal([]byte(r.out), &list); err != nil || len(list.Sessions) != 2 || len(list.Problems) != 1 {
		t.Errorf("%s: %v", r.out, err)
	}
	if r.code != ExitPending || !strings.Contains(r.err, "node2.lab.test: ") {
		t.Errorf("with a silent node: %+v", r)
	}
}
