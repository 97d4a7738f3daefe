package access

import (
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestG4LineWithoutReport: node 4 has never sent a report, but has named bob's line in another answer.
func TestG4LineWithoutReport(t *testing.T) {
	for name, tell := range map[string]func(*Node){
		"key files":       func(n *Node) { n.KeyFiles = LimitKeyFiles(reportLine(rpc.RootKey{Key: makeKey("bob")}).RootKeys) },
		"unsure key":      func(n *Node) { n.Ack.Readiness.UnsureKeys = &[]string{makeFingerprint("bob")} },
		"acknowledgement": func(n *Node) { n.Ack.Readiness.EmergencyKeys = &[]string{makeFingerprint("bob")} },
	} {
		w := newWorld(t, cluster.FeatureLevel)
		w.edit(4, func(n *Node) { n.Report = nil })
		w.edit(4, tell)
		w.silence(4)
		w.confirm()
		if stored := w.S.Revocations.ReportedAccess[statetest.ID(4)]; stored != nil {
			t.Errorf("%s: got the stored sightings %v for a valid key, want none", name, stored)
		}

		const want = "bob ssh-key node4 unmanaged-line open; bob ssh-key node4 unreachable open ends"
		w.take("bob")
		w.hear(1, 2, 3)
		w.confirm()
		w.wantList(t, name, want)

		w.changeMaster()
		w.wantList(t, name+", after a failover", want)
		w.hear(4)
		w.wantList(t, name+", after a clean report", "")
	}
}
