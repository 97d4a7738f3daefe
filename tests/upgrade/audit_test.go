package upgrade

import (
	"slices"
	"testing"

	"rolekey/internal/report/audit"
	"rolekey/internal/report/finding"
	"rolekey/tests/harness/suite"
	"rolekey/tools/cli"
)

// TestAuditSearchBetweenReleases: a node of the previous release is named. After its upgrade, the search
// finds what that release has logged.
func TestAuditSearchBetweenReleases(t *testing.T) {
	suite.Require(t, suite.Systems)
	c := up(t, findPrevious(), 2)
	c.wants("gnt-cluster", "modify", "--candidate-pool-size", "1")
	c.wants("gnt-node", "modify", "--master-candidate=no", "node2") // so node1 stays the master
	c.install("node1", c.newBin)

	var answer struct {
		Events   []audit.Line
		Findings finding.List
	}
	out := c.runOn("node1", cli.ExitPending, "gnt-cluster", "audit", "--json")
	c.decode(out, &answer)
	missing := answer.Findings.SelectCode(finding.AuditNotAsked).ListNames(finding.KindNode)
	if len(answer.Events) == 0 || !slices.Equal(missing, []string{"node2.example"}) {
		t.Errorf("got %d events and %+v, want events and a finding about node2", len(answer.Events), answer.Findings)
	}

	c.install("node2", c.newBin)
	out = c.runOn("node1", cli.ExitOK, "gnt-cluster", "audit", "--json", "--event", string(audit.ClusterJoin))
	if c.decode(out, &answer); len(answer.Events) != 1 || answer.Events[0].Node != "node2.example" {
		t.Errorf("got %s, want the join of node2", out)
	}
}
