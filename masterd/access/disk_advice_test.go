package access

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func TestAdviceForDiskFitsWhatIsKnown(t *testing.T) {
	for first, heard := range map[string]func(*Node){
		"systemctl restart rolekey-noded": func(n *Node) { n.Answers = false },
		"journalctl ":                     func(n *Node) { n.Answers = true },
		"gnt-cluster unlock ":             func(n *Node) { n.Ack.MasterdLocked = true },
	} {
		w := newWorld(t, cluster.MinFeatureLevel)
		w.Do(state.KindLock, state.LockChange{On: new(true)})
		w.give("bob", func(a *state.Admin) { a.Recipient = "" })
		w.hear(1, 2, 3, 4)
		w.edit(3, func(n *Node) { n.Generation = 0 })
		w.edit(3, heard)

		var remedies []finding.Remedy
		for _, e := range w.list() {
			if e.Reason == remaining.OldLock && e.Node == statetest.Name(3) {
				remedies = e.Remedies
			}
		}
		if len(remedies) == 0 || !strings.HasPrefix(remedies[0].Command, first) {
			t.Errorf("got %+v, want %q first", remedies, first)
		}
	}
}
