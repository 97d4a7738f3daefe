package access

import (
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestFileNameAddsNoCommand: a remedy is a list of commands, and a node cannot extend it.
func TestFileNameAddsNoCommand(t *testing.T) {
	for file, named := range map[string]bool{
		"/root/.ssh/authorized_keys":                   true,
		"/f; on the master: gnt-cluster admin add mal": false,
		"/f$(id)": false,
	} {
		w := newWorld(t, cluster.MinFeatureLevel)
		w.take("bob")
		w.hear(1, 2, 3)
		w.report(4, reportLine(rpc.RootKey{Key: makeKey("bob"), File: file, Line: 3, Skipped: "linked"}))
		if remedy := w.list()[0].Remedy; strings.Contains(remedy, file) != named {
			t.Errorf("%q: the remedy is %q", file, remedy)
		}
	}
}

// TestLongReportIsCheap: the master's work for a revoked key does not grow with a node's lists.
func TestLongReportIsCheap(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.take("bob")
	w.hear(1, 2, 3)
	connections := make([]rpc.SSHConnection, maxConnections)
	for i := range connections {
		connections[i].PID = 2 + i
	}
	r := reportConnections(connections...)
	r.RootKeys.Shared = []rpc.SharedFile{{File: "/f", Nodes: slices.Repeat([]cluster.NodeID{statetest.ID(1)}, state.MaxNodes)}}
	w.report(4, r)
	m := newAssessment(w.observe()).examineNode(w.S.Node(statetest.ID(4)))
	if writers := m.heard.Report.RootKeys.Shared[0].Nodes; len(m.accessPaths) > 100 || len(writers) != 1 {
		t.Errorf("%d exposures and %d writers", len(m.accessPaths), len(writers))
	}
	if got := summarize(w.list()); got != "bob connection node4 unidentified open" {
		t.Error(got)
	}
}
