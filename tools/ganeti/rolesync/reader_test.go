package rolesync

import (
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/tools/ganeti"
)

// TestTasksReachRolekeysMaster: the hook's output is read on Ganeti's master, node1.
func TestTasksReachRolekeysMaster(t *testing.T) {
	const dismiss = "rolekey cluster remaining dismiss id"
	for _, c := range []struct {
		mode        cluster.GanetiMode
		master      cluster.Name
		isCandidate bool
		want        string
	}{
		{cluster.GanetiFull, "node1", true, dismiss},
		{cluster.GanetiFull, "node2", true, dismiss + " --on-master"},
		{cluster.GanetiFull, "node2", false, "on node2: " + dismiss},
		{cluster.GanetiPeopleOnly, "node2", true, "on node2: " + dismiss},
	} {
		r := run{
			cfg:  ganeti.Config{Master: "node1"},
			view: View{Master: c.master, Members: []Member{{Name: "node1", Candidate: c.isCandidate}}},
		}
		r.view.Record.Mode = c.mode
		r.addTasks(finding.List{{Text: "open", Remedies: []finding.Remedy{finding.RunInCluster("gnt-cluster remaining dismiss id")}}})
		if want := []string{"open; " + c.want}; !slices.Equal(r.Tasks, want) {
			t.Errorf("%+v: got %q, want %q", c, r.Tasks, want)
		}
	}
}
