package adopt

import (
	"slices"
	"testing"
)

// TestRestoredLinesPreventThePromise: a program such as Puppet restores Ganeti's lines on one node as
// soon as the adoption has removed them.
func TestRestoredLinesPreventThePromise(t *testing.T) {
	for _, restores := range []bool{false, true} {
		w := newWorld(t, 4)
		node := w.node(2)
		lines := slices.Clone(node.Authorized)
		a := w.newAdopter(full)
		a.Announce = func(string) {
			if restores && len(node.Retired) > 0 {
				node.Authorized = slices.Clone(lines)
			}
		}

		if r, err := a.Apply(t.Context()); err != nil || r.DemotionEndsSSH == restores {
			t.Errorf("lines restored: %t: got the promise %t and the error %v", restores, r.DemotionEndsSSH, err)
		}
	}
}
