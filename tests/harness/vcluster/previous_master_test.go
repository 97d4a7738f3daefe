package vcluster

import (
	"errors"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/tests/harness/suite"
)

// replaceMaster moves the master role, and stops the masterd of the old master for a while. It
// returns as soon as the old one has heard from the new one. Raft sends it the log only after a
// pause, so its state is still that of its last snapshot.
func (c *Cluster) replaceMaster() (old, next *Node) {
	c.t.Helper()
	old, next = c.Master(), c.other()
	_, err := old.failover(string(next.Name))
	c.must(err)
	c.Settle()

	start := old.StopMasterd()
	c.Pass(9 * time.Second)
	start()
	c.Await(Limit, func() error {
		_, err := old.failover(string(next.Name))
		if e, ok := errors.AsType[*cluster.Error](err); ok && e.Node == string(next.Name) {
			return nil
		}
		return err
	})
	return old, next
}

func TestFailoverAfterRestartNamesPreviousMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		for range 2 {
			restarted, previous := c.replaceMaster()
			r, err := restarted.failover("")
			if err != nil || r.Master != restarted.Name || r.Previous != previous.Name {
				t.Fatalf("got %+v, %v; want that %s follows %s", r, err, restarted.Name, previous.Name)
			}

			// Only the founder has a snapshot, so the second round restarts another node.
			_, err = restarted.failover(string(previous.Name))
			c.must(err)
			c.Settle()
		}
	})
}

func TestRefusalAfterRestartNamesMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		c.Must(Change{ID: opcode.ClusterSetParams, FailoverBy: cluster.FailoverByMaster})
		restarted, master := c.replaceMaster()

		_, err := restarted.failover("")
		want := "run on the master, " + string(master.Name)
		if e, ok := errors.AsType[*cluster.Error](err); !ok || !strings.Contains(e.Hint, want) {
			t.Errorf("got %#v, want a refusal with the hint %q", err, want)
		}
	})
}

// TestFailoverNamesMasterOfPartition: the command begins on a former master that is still cut off.
func TestFailoverNamesMasterOfPartition(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		old := c.Master()
		c.Partition(old)
		c.Pass(10 * time.Second)
		previous := c.Master()

		time.AfterFunc(5*time.Second, c.Heal)
		if r, err := old.failover(""); err != nil || r.Previous != previous.Name {
			t.Errorf("got %+v, %v; want that it follows %s", r, err, previous.Name)
		}
	})
}
