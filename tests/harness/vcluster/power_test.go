package vcluster

import (
	"os"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/tests/harness/suite"
)

// TestG8PowerFailure cuts the power of all nodes after changes that rewrite known_hosts and a secret.
// It does so twice, so that each node finds its unsynced files once empty and once outdated.
func TestG8PowerFailure(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		const line = "# the administrator's line\n"
		nodes := c.Up()
		c.offer(nodes...)
		for _, n := range nodes {
			text, err := n.KnownHosts()
			c.must(err)
			c.must(os.WriteFile(n.at.In("/root/.ssh/known_hosts"), []byte(line+text), 0o600))
		}

		for _, secret := range []string{"second", "third"} {
			c.SyncDisks()
			c.Join(c.Machine())
			c.setSecret(secret)
			c.Pass(5 * time.Second)

			c.CutPower(c.Nodes...)
			for _, n := range c.Nodes {
				n.Start()
			}
			c.Settle()
			c.Pass(20 * time.Second)

			for _, n := range nodes {
				if text, err := n.KnownHosts(); !strings.Contains(text, line) {
					t.Errorf("known_hosts of %s lacks the administrator's line (error: %v)", n.Short(), err)
				}
				if _, err := candmap.ReadStoredRoster(n.at.MapDir()); err != nil {
					t.Errorf("%s has no roster on its disk: %v", n.Short(), err)
				}
			}
			(&crowd{Cluster: c}).wantCleanVerify()
		}
	})
}
