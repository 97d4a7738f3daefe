package vcluster

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"rolekey/internal/report/pending"
	"rolekey/rpc"
	"rolekey/tests/harness/pendingtest"
	"rolekey/tests/harness/suite"
)

// checkNothingPending returns nil if the daemons that run have no pending work.
func (c *Cluster) checkNothingPending() error {
	return pendingtest.CheckIdle(c.Up(), func(n *Node) (string, error) {
		var status json.RawMessage
		err := n.local.Do(c.t.Context(), http.MethodGet, rpc.LocalStatus+"?"+pending.Query+"=1", nil, &status)
		return string(status), err
	})
}

// wantDoneWhenIdle checks the cluster at the first moment without pending work.
func (c *Cluster) wantDoneWhenIdle(after string) {
	c.t.Helper()
	c.Await(3*time.Minute, c.checkNothingPending)
	if err := c.Check(); err != nil {
		c.t.Fatalf("after %s, nothing is pending, but: %v", after, err)
	}
	if findings := c.found(); findings != "" {
		c.t.Fatalf("after %s, nothing is pending, but verify finds:\n%s", after, findings)
	}
}

// TestNothingPendingMeansDone: at the first moment without pending work, the cluster is as it
// should be, and verify is clean.
func TestNothingPendingMeansDone(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{Pool: 3}, func(_ *testing.T, c *Cluster) {
		c.wantDoneWhenIdle("the start")
		c.Must(pool(5))
		c.wantDoneWhenIdle("two promotions")
		c.Must(pool(3))
		c.Must(Candidate(c.other(), false))
		c.wantDoneWhenIdle("a demotion")
		master := c.Master()
		master.Crash()
		c.Master()
		master.Start()
		c.wantDoneWhenIdle("a failover")
		cut := c.other()
		c.Partition(cut)
		c.Pass(time.Minute)
		c.Heal()
		c.wantDoneWhenIdle("a partition")
		c.Must(Remove(c.other()))
		c.Await(3*time.Minute, c.checkNothingPending)
	})
}

// TestPendingWorkSaysWhy: the work for a dead node names it and the reason, hides no finding, and
// ends when the node is offline.
func TestPendingWorkSaysWhy(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		dead := c.Node(4)
		dead.Crash()
		c.Await(3*time.Minute, func() error {
			var status rpc.LocalStatusReply
			c.must(c.Master().local.Do(t.Context(), http.MethodGet, rpc.LocalStatus+"?"+pending.Query+"=1", nil, &status))
			for _, w := range status.Pending {
				if w.Kind == pending.Delivery && w.Node == dead.Name && w.Problem != "" {
					return nil
				}
			}
			return errors.New("the master has no delivery for the dead node that fails")
		})
		if findings := c.found(); !strings.Contains(findings, string(dead.Name)) {
			t.Errorf("verify finds:\n%s", findings)
		}
		c.Do(Offline(dead, true))
		c.Await(3*time.Minute, c.checkNothingPending)
	})
}
