package upgrade

import (
	"testing"

	"rolekey/internal/report/audit"
	"rolekey/tests/harness/suite"
	"rolekey/tools/cli"
)

// TestAuditSearchBetweenReleases: a master of either release finds what the previous release has logged
// on another node, before and after that node's upgrade.
func TestAuditSearchBetweenReleases(t *testing.T) {
	suite.Require(t, suite.Systems)
	c := up(t, findPrevious(), 2)
	c.write("node2", holdFile, "")
	c.wants("gnt-cluster", "modify", "--candidate-pool-size", "1")
	c.wants("gnt-node", "modify", "--master-candidate=no", "node2") // so node1 stays the master

	for _, builds := range [][2]string{{c.newBin, c.oldBin}, {c.oldBin, c.newBin}, {c.newBin, c.newBin}} {
		c.install("node1", builds[0])
		c.install("node2", builds[1])

		var answer struct{ Events []audit.Line }
		out := c.runOn("node1", cli.ExitOK, "gnt-cluster", "audit", "--json", "--event", string(audit.ClusterJoin))
		if c.decode(out, &answer); len(answer.Events) != 1 || answer.Events[0].Node != "node2.example" {
			t.Errorf("with the programs %q, got %s, want the join of node2", builds, out)
		}
	}
}
