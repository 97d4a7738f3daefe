package cli

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestAdminFoundGivesNothingBack: no command adds a revoked key or a removed person, and none
// removes an administrator who has only lost a key.
func TestAdminFoundGivesNothingBack(t *testing.T) {
	m := foundCluster(t)
	give := func(name, use string) {
		m.b.Do(state.KindAdmin, state.AdminChange{Name: name, Set: &state.Admin{Name: name, SSH: []cluster.SSHKey{statetest.SSHKey(1, use)}}})
	}
	give("eve", "eve")
	m.b.Do(state.KindAdmin, state.AdminChange{Name: "eve"})
	give("carol", "stolen")
	give("carol", "carol")
	for _, c := range []struct{ use, comment, whose, disable string }{
		{"eve", "eve@laptop", "eve, who is REMOVED; the key was revoked at 2", "gnt-cluster admin remove eve --unmanaged-too"},
		{"eve", "bob@laptop", "eve, who is REMOVED", "gnt-cluster admin remove eve --unmanaged-too"},
		{"stolen", "carol", "carol, an administrator; the key was REVOKED at 2", "gnt-cluster admin modify carol --unmanaged-too"},
		{"unknown", "Eve@home", "by its comment eve, who was REMOVED at 2", "if it is that person's key"},
	} {
		key := rpc.RootKey{Key: statetest.SSHKey(1, c.use), File: "/root/.ssh/authorized_keys", Line: 1, Comment: c.comment}
		m.b.Found = map[cluster.NodeID]rpc.RootKeysReply{statetest.ID(1): {Keys: []rpc.RootKey{key}}, statetest.ID(2): {}}
		out := m.want(Cluster, "admin", "found")
		if !strings.Contains(out, "Whose: "+c.whose) || !strings.Contains(out, "Disable: "+c.disable) || strings.Contains(out, "ssh-key -") {
			t.Errorf("%s:\n%s", c.comment, out)
		}
	}
}
