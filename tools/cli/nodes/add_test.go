package nodes

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
)

// TestAddAdvisesReaddOnlyIfSilent: --readd revokes the keys of a node.
func TestAddAdvisesReaddOnlyIfSilent(t *testing.T) {
	for _, c := range []struct {
		node  wire.Node
		readd bool
	}{
		{wire.Node{Reachable: true}, false},
		{wire.Node{RoleName: cluster.RoleMaster}, false},
		{wire.Node{}, true},
		{wire.Node{Reachable: true, Offline: true}, true},
	} {
		got := adviseOnMember(c.node)
		if strings.Contains(got, "--readd") != c.readd || strings.Contains(got, "Only if") != c.readd {
			t.Errorf("%+v: %s", c.node, got)
		}
	}
}
