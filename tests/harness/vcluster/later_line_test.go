package vcluster

import (
	"testing"
	"time"

	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
)

// TestLaterLineReachesStatus: a revoked key returns just after a command has asked the nodes. Monitoring
// that reads only the status sees it within a minute, whenever the master has last polled.
func TestLaterLineReachesStatus(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, delay := range []time.Duration{60 * time.Second, 75 * time.Second, 90 * time.Second} {
		Run(t, 2, Options{Pool: 1, Lease: healthLease}, func(_ *testing.T, c *Cluster) {
			p := newCrowd(c, "alice", "bob")
			p.change(remove("bob"))
			c.Pass(delay)
			c.wantRemaining("before the line")

			p.appendLine(c.Node(2), "bob")
			c.WantAgreement(agreement.Failure{Code: "remaining-unmanaged-line", Node: "node2"})
		})
	}
}
