package e2e

import (
	"slices"

	"rolekey/tests/harness/kit"
)

// noteMap returns a check that the map is still the present one.
func (w *world) noteMap() (wantSame func()) {
	w.T.Helper()
	before := w.readMap()
	return func() {
		w.T.Helper()
		after := w.readMap()
		if after.Hash != before.Hash {
			w.T.Errorf("map %d became %d", before.Version, after.Version)
		}
		if was, is := listRoles(before), listRoles(after); !slices.Equal(was, is) {
			w.T.Errorf("the roles %q became %q", was, is)
		}
	}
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
