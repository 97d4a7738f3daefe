package vcluster

import (
	"bytes"
	"errors"
	"testing"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// TestG9RecoverLocked: the last candidate was switched off, so somebody must unlock it before
// the recovery. The old candidates wait for root, because their disks may be stolen.
func TestG9RecoverLocked(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		alice := c.Hire("alice")
		c.Lock(true)
		c.Await(Limit, c.following)
		c.Settle()
		left, lost := c.lose()
		left.Reboot()
		c.Await(Limit, left.locked)
		if _, err := left.Recover(id); cluster.CodeOf(err) != cluster.CodeLocked {
			t.Errorf("a locked candidate recovers the cluster: %v", err)
		}
		c.must(left.Unlock(alice))
		if r := c.goOn(left, id); !r.Locks || len(r.Again) != 2 {
			t.Errorf("reply %+v", r)
		}
		c.Heal()
		for _, n := range lost {
			n.Start()
		}
		c.Settle()
		c.Await(Limit, c.following)
		c.Must(Candidate(lost[0], true))
		c.Await(Limit, c.following)
	})
}

// TestG9RecoverLocksAgain: the last candidate was cut off while the others began to lock, and
// while bob, who had a recipient key, was removed.
func TestG9RecoverLocksAgain(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 5, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		alice, bob := c.Hire("alice"), c.Hire("bob")
		c.Settle()
		left := c.other()
		c.Partition(left)
		c.Lock(true)
		c.Fire(bob)
		for _, n := range c.Nodes[:3] {
			if n != left {
				n.PowerOff()
			}
		}
		c.Heal()
		c.goOn(left, id)
		c.Settle()
		c.Await(Limit, c.following)
		left.Reboot()
		c.Await(Limit, left.locked)
		if err := left.Unlock(bob); err == nil {
			t.Error("bob can unlock it")
		}
		c.must(left.Unlock(alice))
	})
}

// TestG9RestoreLocks: the machine that restores a cluster which locks its disks does so, too. The
// keys of the backup were readable there, so they are renewed.
func TestG9RestoreLocks(t *testing.T) {
	suite.Require(t, suite.Slow)
	id, err := NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	Run(t, 3, Options{Recovery: id.Recipient().String()}, func(t *testing.T, c *Cluster) {
		alice := c.Hire("alice")
		c.Lock(true)
		c.Await(Limit, c.following)
		c.Settle()
		clear, err := c.Master().ClearBackup(id)
		c.must(err)
		st, err := c.State()
		c.must(err)
		old := c.caKey()
		for _, n := range c.Nodes {
			n.PowerOff()
		}
		fresh := c.Machine()
		fresh.ID = cluster.NewUUID()
		req := rpc.RestoreRequest{Cluster: st.Cluster.UUID, Node: fresh.ID, Incarnation: 1, Name: fresh.Name, SSHSetup: true, Backup: clear}
		c.Await(Limit, func() error {
			_, err := fresh.Restore(req, id)
			return err
		})
		c.Await(Limit, func() error { return errors.Join(fresh.ready(), c.following()) })
		c.Await(20*Limit, func() error {
			st, err := c.State()
			if err == nil && len(st.Lock.Exposed) > 0 {
				err = errors.New("the keys of the backup are in use")
			}
			if err != nil {
				return err
			}
			return idle(st)
		})
		if bytes.Equal(old, c.caKey()) {
			t.Error("the CA has the key of the backup")
		}
		fresh.Reboot()
		c.Await(Limit, fresh.locked)
		c.must(fresh.Unlock(alice))
	})
}
