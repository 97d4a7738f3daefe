package vcluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"rolekey/tests/harness/suite"
)

// TestVerifyAfterUnlock: an unlocked candidate gets its SSH key from a job that follows seconds
// later. Until then no surface reports an error.
func TestVerifyAfterUnlock(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, pause := range []time.Duration{0, time.Second, 3 * time.Second} {
		t.Run(fmt.Sprint(pause), func(t *testing.T) {
			suite.KeepInCI(t, pause == 0)
			Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
				alice := c.Hire("alice")
				c.Lock(true)
				c.Await(Limit, c.following)
				c.Pass(2 * time.Minute)
				n := c.other()
				n.Reboot()
				c.Await(Limit, n.locked)
				c.Pass(2 * time.Minute)
				c.must(n.Unlock(alice))
				c.Pass(pause)
				if report := (&ward{crowd: &crowd{Cluster: c}}).verifyAndForget(); strings.Contains(report, "ERROR") {
					t.Error(report)
				}
				if c.Master().checkListed(n, "no-ssh-key") == nil {
					t.Error("the list of nodes has an error")
				}
				c.Await(30*time.Second, func() error { return c.Master().checkListed(n, "ok") })
			})
		})
	}
}
