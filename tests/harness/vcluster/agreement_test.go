package vcluster

import (
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
)

// WantAgreement asserts that the master's status, page and metric show a failure within a minute.
// It returns the finding of the status.
func (c *Cluster) WantAgreement(want agreement.Failure) finding.Finding {
	c.t.Helper()
	return c.Master().wantAgreement(want)
}

// wantAgreement is WantAgreement for a test with two masters.
func (n *Node) wantAgreement(want agreement.Failure) finding.Finding {
	c := n.c
	c.t.Helper()
	readMetrics := func() ([]byte, error) {
		_, text := c.getMonitorPage(n.Masterd(), "/metrics")
		return []byte(text), nil
	}
	return agreement.Want(c.t, agreement.Master{ReadAPI: n.Ask, ReadMetrics: readMetrics}, agreement.Promised, want)
}

// wantEntriesInStatus is WantAgreement for each entry of the list of remaining access.
func (c *Cluster) wantEntriesInStatus(entries ...remaining.Entry) {
	c.t.Helper()
	for _, e := range entries {
		c.WantAgreement(agreement.DescribeEntry(e))
	}
}

// TestUnenforcedRemovalReachesStatus: a node cannot delete the line of a removed person.
func TestUnenforcedRemovalReachesStatus(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{Pool: 1}, func(_ *testing.T, c *Cluster) {
		w := &ward{crowd: newCrowd(c, "alice", "bob")}
		repair := blockKeys(w, c.Node(2))
		w.change(remove("bob"))
		c.WantAgreement(agreement.Failure{Code: "remaining-not-enforced", Node: "node2"})

		repair()
		c.awaitNoneRemaining()
	})
}
