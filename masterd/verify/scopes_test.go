package verify

import (
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// newScopedField returns a cluster in which dana is root on node 4 only, until tomorrow if expires is set.
func newScopedField(t *testing.T, expires bool) *field {
	f := newField(t)
	n := f.node(4)
	n.Flags.MasterCapable, n.Isolation = false, state.IsolationComplete
	f.admit("dana", func(a *state.Admin) {
		if a.Scope = (&state.Scope{Nodes: []cluster.NodeID{n.UUID}}); expires {
			a.Until = f.lab.Now.Add(24 * time.Hour).UTC()
		}
	})
	f.publish()
	return f
}

func TestG4ScopesOnNodes(t *testing.T) {
	dana, site := statetest.SSHKey(1, "dana"), statetest.SSHKey(1, "site")
	line := func(node int, k rpc.RootKey) func(*field) {
		return func(f *field) { f.rootKeys = map[cluster.NodeID][]rpc.RootKey{statetest.ID(node): {k}} }
	}
	pair := func(from, to int, refuses bool) func(*field) {
		return func(f *field) {
			f.privateKeys = map[cluster.NodeID][]rpc.KeyCopy{statetest.ID(from): {{Path: "/root/.ssh/id_rsa", Key: site}}}
			line(to, rpc.RootKey{Key: site, File: "/keys", Refuses: refuses})(f)
		}
	}
	for name, c := range map[string]struct {
		edit func(f *field)
		want []string // parts of the one finding
	}{
		"well":                    {func(*field) {}, nil},
		"missing inside":          {func(f *field) { f.at(4).People = nil }, []string{"ERROR:ENODESSH:node:node4", "of administrator 'dana' is not in"}},
		"authorized outside":      {func(f *field) { f.at(2).People = f.at(4).People }, []string{"ERROR:ENODESSH:node:node2", "'dana'", "outside the person's scope"}},
		"refused outside":         {func(f *field) { f.at(2).RefusedKeys = []rpc.RefusedKey{{Key: dana}} }, nil},
		"refused inside":          {func(f *field) { f.at(4).RefusedKeys = []rpc.RefusedKey{{Key: dana}} }, []string{"ERROR:", "'dana' cannot log in"}},
		"another line inside":     {line(4, rpc.RootKey{Key: dana}), []string{"WARNING:", "would outlast a removal"}},
		"another line outside":    {line(6, rpc.RootKey{Key: dana}), []string{"ERROR:ECLUSTERCFG:administrator:dana:", "outside the person's scope", "on node6"}},
		"a refusing line outside": {line(6, rpc.RootKey{Key: dana, Options: []string{"command"}, Refuses: true, First: true}), nil},
		"a key that leads out":    {pair(4, 1, false), []string{"WARNING:", "defeats scopes", "node4.lab.test:/root/.ssh/id_rsa, and node1.lab.test:/keys"}},
		"a key that is refused":   {pair(4, 1, true), nil},
		"a key that stays inside": {pair(4, 4, false), nil},
		"a key that leads in":     {pair(1, 4, false), nil},
	} {
		f := newScopedField(t, false)
		c.edit(f)
		_, got := f.run()
		if len(got) != min(len(c.want), 1) || slices.ContainsFunc(c.want, func(part string) bool { return !strings.Contains(got[0], part) }) {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestScopedPersonIsNotTheLast(t *testing.T) {
	f := newScopedField(t, true)
	if ok, got := f.run(); !ok || len(got) != 0 || !strings.Contains(strings.Join(f.lines, "\n"), "access expires") {
		t.Errorf("%q", f.lines)
	}
}
