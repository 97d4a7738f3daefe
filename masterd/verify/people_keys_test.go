package verify

import (
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestOtherLinesAreJudgedByOptions: a finding says what a line really gives to its key.
func TestOtherLinesAreJudgedByOptions(t *testing.T) {
	command := []string{"command"}
	for name, c := range map[string]struct {
		line             rpc.RootKey
		removed, limited bool
		want             string
	}{
		"refusing":                 {line: rpc.RootKey{Options: command, Refuses: true}},
		"refusing, after removal":  {line: rpc.RootKey{Options: command, Refuses: true, First: true}, removed: true},
		"refusing, read first":     {line: rpc.RootKey{Options: command, Refuses: true, First: true}, want: "ERROR:ECLUSTERCFG:administrator:alice:an SSH key opens no shell"},
		"first, for some places":   {line: rpc.RootKey{Options: []string{"from", "command"}, First: true}, want: "WARNING:"},
		"a command, after removal": {line: rpc.RootKey{Options: command}, removed: true, want: "ERROR:ECLUSTERCFG:administrator:alice:ssh-key of person alice may still work on node4.lab.test: the key"},
		"plain, with a limit":      {limited: true, want: "is not limited by --from and --until"},
	} {
		f := newField(t)
		f.admit("alice", func(a *state.Admin) {
			if c.limited {
				a.Until = f.lab.Now.Add(100 * 24 * time.Hour).UTC()
			}
		})
		if c.removed {
			f.lab.Do(state.KindAdmin, state.AdminChange{Name: "alice"})
		}
		c.line.Key = statetest.SSHKey(1, "alice")
		f.rootKeys = map[cluster.NodeID][]rpc.RootKey{statetest.ID(4): {c.line}}
		f.publish()
		if _, got := f.run(); len(got) != min(len(c.want), 1) || !strings.Contains(strings.Join(got, ""), c.want) {
			t.Errorf("%s: %q", name, got)
		}
	}
}
