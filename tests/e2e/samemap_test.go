package e2e

import (
	"slices"

	"rolekey/internal/testing/lab"
	"rolekey/tests/kit"
)

// noteMap returns a check that the map is still the present one. A machine that stalls for two
// seconds causes an election, and that a new map. Only then does the check compare the roles alone.
func (w *world) noteMap() (wantSame func()) {
	w.T.Helper()
	elections, before := w.countElections(), w.readMap()
	return func() {
		w.T.Helper()
		after := w.readMap()
		if after.Hash != before.Hash && w.countElections() == elections {
			w.T.Errorf("map %d became %d", before.Version, after.Version)
		}
		if was, is := listRoles(before), listRoles(after); !slices.Equal(was, is) {
			w.T.Errorf("the roles %q became %q", was, is)
		}
	}
}

// countElections returns how often a masterd has begun to lead.
func (w *world) countElections() (count int) {
	w.T.Helper()
	for _, n := range w.ListNodes() {
		won, err := kit.LogSays(n, lab.Masterd, 0, `"msg":"leading"`)
		w.Check(err)
		count += won
	}
	return count
}

// listRoles returns each node with its role. It does not tell the master from other candidates.
func listRoles(m *kit.Map) (roles []string) {
	for _, n := range m.Nodes {
		if m.Has(n.Name) {
			n.Role = "candidate"
		}
		roles = append(roles, n.Name+" "+n.Role)
	}
	slices.Sort(roles)
	return roles
}
