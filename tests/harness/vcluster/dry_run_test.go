package vcluster

import (
	"net/http"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/tests/harness/suite"
)

// TestRecoverOnlyLooks: a dry run of a recovery does not change a candidate without a majority.
// If the candidate restarted its raft for the dry run, it would forget which entries were
// committed, and no other node could tell it.
func TestRecoverOnlyLooks(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, dry := range map[string]bool{"dry run": true, "declined": false} {
		t.Run(name, func(t *testing.T) {
			recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
				left, lost := c.lose()
				c.Pass(10 * time.Second) // by then it knows that the others are down
				before := left.read("/2/nodes", true)
				c.Await(Limit, func() error {
					_, err := left.PlanRecovery(dry)
					return err
				})
				if after := left.read("/2/nodes", true); after.status != http.StatusOK || after.age == "" || after.text != before.text {
					t.Errorf("afterwards root is answered %+v, before that %+v", after, before)
				}
				own, err := NewIdentity()
				c.must(err)
				if _, err := left.ClearBackup(own); err != nil {
					t.Errorf("backup: %v", err)
				}
				c.Heal()
				for _, n := range lost {
					n.Start()
				}
			})
		})
	}
}
