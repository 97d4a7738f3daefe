package vcluster

import (
	"os"
	"slices"
	"testing"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/suite"
)

// TestG4FirstStatusIsCurrent: a revoked key returns while nobody reads the status. The second time, the key
// file has the same content as at the previous beacon, but a command has found it clean in between.
func TestG4FirstStatusIsCurrent(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{Pool: 1, Lease: healthLease}, func(t *testing.T, c *Cluster) {
		p, n := newCrowd(c, "alice", "bob"), c.Node(2)
		p.change(remove("bob"))
		c.Pass(6 * time.Minute)

		for _, round := range []string{"first", "second"} {
			clean, err := os.ReadFile(n.AuthorizedKeys())
			c.must(err)
			p.appendLine(n, "bob")
			c.Pass(time.Minute)

			status, err := readJSON[wire.Status](c.Master(), "/2/status")
			c.must(err)
			if !slices.ContainsFunc(status.Findings, func(f finding.Finding) bool { return f.Code == "remaining-unmanaged-line" }) {
				t.Fatalf("the %s time, the status says %q, want the line of bob", round, status.Headline)
			}

			c.must(os.WriteFile(n.AuthorizedKeys(), clean, 0o600))
			c.wantRemaining("the line is deleted")
			c.Pass(time.Second)
		}
	})
}
