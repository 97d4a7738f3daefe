package access

import (
	"strings"
	"testing"

	"rolekey/masterd/state"
)

// TestOfflineNodeMayNeedAnUpgrade: a node of an earlier release does not follow a map with scopes
// when it returns.
func TestOfflineNodeMayNeedAnUpgrade(t *testing.T) {
	for _, scope := range []*state.Scope{nil, {Tags: []string{"db"}}} {
		w := newWorld(t, state.LevelScopes)
		w.setFlags(4, state.FlagPatch{Offline: new(true)})
		w.silence(4)
		w.give("dana", func(a *state.Admin) { a.Recipient, a.Scope = "", scope })
		w.take("bob")
		w.hear(1, 2, 3)
		if list := w.list(); len(list) != 1 || strings.Contains(list[0].String(), "release") || strings.Contains(list[0].Remedy, "upgrade") {
			t.Errorf("scope %v, on a node of this release: %+v", scope, list)
		}
		w.edit(4, func(n *Node) { n.Report.Partial = true })
		if list := w.list(); len(list) != 1 || strings.Contains(list[0].Remedy, "upgrade rolekey") != (scope != nil) {
			t.Errorf("scope %v: %+v", scope, list)
		}
	}
}
