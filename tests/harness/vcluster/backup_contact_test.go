package vcluster

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"rolekey/rpc"
)

// checkBackup makes a backup on n, and compares isFresh with whether n vouches that the backup is current.
// That decides the exit status of gnt-cluster backup.
func (n *Node) checkBackup(isFresh bool) error {
	id, err := NewIdentity()
	n.c.must(err)
	masterd := rpc.NewLocalClient(n.DialMasterd)
	defer masterd.Close()

	var about rpc.BackupReply
	req := rpc.BackupRequest{Recipients: []string{id.Recipient().String()}}
	if err := masterd.Stream(n.c.t.Context(), http.MethodPost, rpc.LocalBackup, req, &about, io.Discard); err != nil {
		return fmt.Errorf("back up on %s: %w", n.Name, err)
	}
	if about.Fresh != isFresh {
		return fmt.Errorf("the backup on %s is fresh: %t, want %t", n.Name, about.Fresh, isFresh)
	}
	return nil
}

func TestBackupOnOnlyCandidate(t *testing.T) {
	Run(t, 1, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		n := c.Node(1)
		c.Pass(time.Minute)
		c.must(n.checkBackup(true))

		n.Restart()
		c.Await(time.Minute, n.ready)
		c.must(n.checkBackup(true))
	})
}

// TestBackupNeedsContact has three voters, and a candidate without a vote.
func TestBackupNeedsContact(t *testing.T) {
	Run(t, 4, Options{Pool: 4}, func(t *testing.T, c *Cluster) {
		st, err := c.State()
		c.must(err)
		if voters := st.Voters(); len(voters) != 3 {
			t.Fatalf("the voters are %s, want three", voters)
		}
		lacksVote := func(n *Node) bool { return !st.NodeByName(n.Name).Voter }
		master, spare := c.Master(), c.Nodes[slices.IndexFunc(c.Nodes, lacksVote)]

		// Without the master, the others have just held an election.
		for _, away := range []*Node{spare, master} {
			for _, n := range c.Nodes {
				c.must(n.checkBackup(true))
			}

			c.Partition(away)
			c.Pass(10 * time.Second)
			for _, n := range c.Nodes {
				c.must(n.checkBackup(n != away))
			}

			c.Heal()
			c.Settle()
			c.Await(time.Minute, func() error { return away.checkBackup(true) })
		}
	})
}
