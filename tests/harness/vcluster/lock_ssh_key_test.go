package vcluster

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// checkSSHKeysInMemory returns nil if autolock is on, and each candidate has an SSH key but no key file.
func (c *Cluster) checkSSHKeysInMemory() error {
	st, err := c.State()
	if err != nil {
		return err
	}
	if !st.Lock.On || len(st.Lock.Exposed) > 0 {
		return fmt.Errorf("the disks are not locked: %+v", st.Lock)
	}

	for _, m := range st.Candidates() {
		n := c.ByID(m.UUID)
		if _, err := os.Lstat(n.at.SSHKey()); !errors.Is(err, os.ErrNotExist) || len(m.Keys.SSH) != 1 {
			return fmt.Errorf("%s has a key file, or not one key but %d", n.Short(), len(m.Keys.SSH))
		}
	}
	return idle(st)
}

// lockWithKeyFiles turns autolock on and leaves the SSH keys in files, as release 0.8.0 could.
func (c *Cluster) lockWithKeyFiles() {
	c.t.Helper()
	c.Hire("alice")
	c.Lock(true)
	c.decide(state.KindLock, state.LockChange{Exposed: &[]cluster.NodeID{}})
	c.Await(Limit, c.following)
	c.Settle()
}

// TestG9RemedyTakesSSHKeysOffLockedDisks runs the command that verify names. A shared key needs most
// care, because the master could hand out the same key again.
func TestG9RemedyTakesSSHKeysOffLockedDisks(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		c.Must(Change{ID: opcode.ClusterSetParams, KeyMode: cluster.KeyShared})
		c.lockWithKeyFiles()
		verify := (&ward{crowd: &crowd{Cluster: c}}).verifyAndForget
		if report := verify(); !strings.Contains(report, "Root's SSH key is readable on its disk") {
			t.Fatalf("verify does not find the keys:\n%s", report)
		}

		c.Must(Change{ID: opcode.ClusterLock, On: new(true)})
		c.must(c.checkSSHKeysInMemory())
		c.Settle()
		if report := verify(); strings.Contains(report, "ERROR") {
			t.Errorf("after the remedy:\n%s", report)
		}
	})
}

// TestG9RestoreTakesSSHKeyOffTheDisk: a restore writes the new machine's key to a file, and the backup
// has the setting ssh_key_storage=file.
func TestG9RestoreTakesSSHKeyOffTheDisk(t *testing.T) {
	suite.Require(t, suite.Slow)
	id, err := NewIdentity()
	if err != nil {
		t.Fatal(err)
	}

	Run(t, 1, Options{Recovery: id.Recipient().String()}, func(_ *testing.T, c *Cluster) {
		c.lockWithKeyFiles()
		backup, err := c.Master().ClearBackup(id)
		c.must(err)
		st, err := c.State()
		c.must(err)
		c.Node(1).PowerOff()

		fresh := c.Machine()
		fresh.ID = cluster.NewUUID()
		req := rpc.RestoreRequest{Cluster: st.Cluster.UUID, Node: fresh.ID, Incarnation: 1, Name: fresh.Name, SSHSetup: true, Backup: backup}
		c.Await(Limit, func() error {
			_, err := fresh.Restore(req, id)
			return err
		})
		c.Await(20*Limit, c.checkSSHKeysInMemory)
	})
}
