package vcluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"rolekey/tests/harness/suite"
)

func TestNoEndIsPromisedForASlowClock(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		p, slow := newCrowd(c, "alice", "bob"), c.Node(3)
		slow.StepClock(-10 * time.Minute)
		c.Pass(time.Minute)
		c.Partition(slow)
		j := p.Job(p.submit(remove("bob")))
		if u := j.Unreachable; len(u) != 1 || u[0].RPCUntil != nil || u[0].SSHUntil != nil || !strings.Contains(u[0].EndUnknown, "behind") {
			t.Errorf("the job has %+v", u)
		}
		if list := j.ListRemaining(); len(list) != 1 || list[0].Until != nil || !strings.Contains(list[0].EndUnknown, "behind") {
			t.Errorf("the job lists %v", list)
		}
		slow.StepClock(10 * time.Minute)
		c.Heal()
		c.awaitNoneRemaining()
	})
}

// TestLaterProofClearsAFailure: the delivery of the map times out, and the next call gets through.
func TestLaterProofClearsAFailure(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		p := newCrowd(c, "alice", "bob")
		c.Partition(c.Node(3))
		id := p.submit(remove("bob"))
		c.Pass(3100 * time.Millisecond)
		c.Heal()
		j := p.Job(id)
		if len(j.Unreachable)+len(j.ListRemaining()) > 0 || !strings.Contains(fmt.Sprint(j.Progress), "at a later attempt") {
			t.Errorf("the job has %+v and %v after %v", j.Unreachable, j.ListRemaining(), j.Progress)
		}
	})
}
