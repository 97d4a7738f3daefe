package vcluster

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/seal"
	"rolekey/tests/harness/suite"
)

// following returns nil when the keyrings of all candidates follow the state.
func (c *Cluster) following() error {
	st, err := c.State()
	if err != nil {
		return err
	}
	for _, m := range st.Candidates() {
		n := c.ByID(m.UUID)
		if !n.Up() {
			continue
		}
		if _, locked, err := seal.LockID(n.at.Keyring()); err != nil || locked != st.Lock.On {
			return fmt.Errorf("%s: locked %t, %w", n.Short(), locked, errors.Join(err, errNotLocked))
		}
	}
	return nil
}

// TestG6RebootLocks: after a restart the node goes on by itself, after a reboot it waits for
// a person. Meanwhile the others go on, and know.
func TestG6RebootLocks(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		alice, bob := c.Hire("alice"), c.Hire("bob")
		c.Lock(true)
		c.Await(Limit, c.following)
		n := c.other()
		n.Restart()
		c.Settle()
		n.Reboot()
		c.Await(Limit, n.locked)
		c.Await(Limit, func() error {
			s, err := c.Master().Masterd().Inspect(t.Context(), n.ID)
			if err == nil && !s.MasterdLocked {
				err = errNotLocked
			}
			return err
		})
		c.Must(Candidate(c.Node(4), true)) // a new candidate locks itself
		c.Await(Limit, c.following)
		c.Fire(bob)
		if err := n.Unlock(bob); err != nil { // n has not heard of it
			t.Error(err)
		}
		c.Settle()
		c.Await(Limit, func() error {
			if err := n.Unlock(bob); cluster.CodeOf(err) != cluster.CodeNotFound {
				return fmt.Errorf("bob can still unlock it: %w", errors.Join(err, errNotLocked))
			}
			return n.Unlock(alice)
		})
		c.Lock(false)
		c.Await(Limit, c.following)
		n.Reboot()
	})
}

// TestG6LockFollowsTheNewestOrder: a candidate rests before it follows a change. If bob is removed
// meanwhile, it never encrypts another lock key to him.
func TestG6LockFollowsTheNewestOrder(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		c.Hire("alice")
		c.Hire("bob")
		c.Lock(true)
		c.Await(Limit, c.following)
		n := c.other()
		var removed atomic.Bool
		var late atomic.Int64 // writes while bob has a copy again
		n.Crash()
		n.fault = func(string) error {
			if found, _ := filepath.Glob(filepath.Join(n.at.MasterdDir(), "unlock*", "bob")); removed.Load() && len(found) > 0 {
				late.Add(1)
			}
			return nil
		}
		n.Start()
		c.Settle()
		c.Pass(time.Minute)
		c.Hire("carol")
		(&crowd{Cluster: c}).change(remove("bob"))
		removed.Store(true)
		c.Pass(5 * time.Second)
		if late.Load() > 0 {
			t.Errorf("after bob was removed, the lock key was encrypted to him again")
		}
	})
}

// TestOneKeyStartsEverything: all machines were off for 40 days. Without a person there is no master, and
// the commands say whom to unlock. One person with one key starts the cluster.
func TestOneKeyStartsEverything(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		alice := c.Hire("alice")
		c.Lock(true)
		c.Await(Limit, c.following)
		c.Settle()
		for _, n := range c.Nodes {
			n.Crash()
			n.loseMemory()
		}
		c.Pass(40 * 24 * time.Hour)
		for _, n := range c.Nodes {
			n.Start()
		}
		candidates := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return n == c.Node(4) })
		for _, n := range candidates {
			c.Await(Limit, n.locked)
		}
		c.Pass(2 * c.opts.Lease)
		if s, err := c.Node(4).Status(); err != nil || !strings.Contains(s.Problem, "gnt-cluster unlock") {
			t.Errorf("a normal node says nothing of the locks: %+v, %v", s, err)
		}
		first := candidates[0]
		c.must(first.Unlock(alice))
		c.Await(Limit, func() error {
			err := first.ready()
			if err == nil || !strings.Contains(err.Error(), "locked: "+string(candidates[1].Name)+", "+string(candidates[2].Name)) {
				return fmt.Errorf("one of three: %w", errors.Join(err, errNoMaster))
			}
			return nil
		})
		c.must(candidates[1].Unlock(alice))
		c.Master() // a locked minority stops nothing
		c.must(candidates[2].Unlock(alice))
		c.Settle()
	})
}

// TestG11FullDiskDoesNotDelayNewLockKey: a candidate that cannot store raft's log does not hear of a revoked
// recipient key. The job names the candidate and the cause, and does not wait a minute for it.
func TestG11FullDiskDoesNotDelayNewLockKey(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		replaceUnlockKey := func() *state.Job {
			key, err := age.GenerateX25519Identity()
			c.must(err)
			return c.Must(Change{ID: opcode.ClusterLock, UnlockKey: key.Recipient().String()})
		}
		replaceUnlockKey()
		c.Lock(true)
		c.Await(Limit, c.following)

		n := c.other()
		free := n.Full()
		defer free()
		began := c.Now()
		j := replaceUnlockKey()

		if took := c.Now() - began; took > 10*time.Second {
			t.Errorf("the job took %v, want at most 10 s", took)
		}
		want := string(n.Name) + ": has not encrypted its data with new keys yet"
		if log := fmt.Sprint(j.Log); !strings.Contains(log, want) || !strings.Contains(log, "no space left on device") {
			t.Errorf("the job's log is %s, want %q and the error of the disk", log, want)
		}
	})
}

// TestG7LockedVoterIsReplaced: a voter that waits for a person answers as a node, but cannot vote. If
// it kept its vote, one more reboot would stop the cluster although three of four candidates work.
func TestG7LockedVoterIsReplaced(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 4}, func(t *testing.T, c *Cluster) {
		alice := c.Hire("alice")
		c.Lock(true)
		c.Await(Limit, c.following)
		c.Settle()
		for range 2 {
			n := c.voterBesideMaster()
			n.Reboot()
			c.Await(Limit, n.locked)
			c.Await(2*Limit, func() error {
				st, err := c.State()
				if err == nil && (st.Node(n.ID).Voter || len(st.Voters()) != 3) {
					err = fmt.Errorf("the voters are %v", st.Voters())
				}
				return err
			})
			c.must(n.Unlock(alice))
			c.Settle()
		}
	})
}

func (c *Cluster) voterBesideMaster() *Node {
	c.t.Helper()
	master := c.Master()
	st, err := c.State()
	c.must(err)
	for _, id := range st.Voters() {
		if n := c.ByID(id); n != master {
			return n
		}
	}
	c.t.Fatal("only the master votes")
	return nil
}

// TestLockedNodeIsDemoted, and its next role begins with other keys.
func TestLockedNodeIsDemoted(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		c.Hire("alice")
		c.Lock(true)
		c.Await(Limit, c.following)
		n := c.other()
		n.Reboot()
		c.Await(Limit, n.locked)
		c.Must(Candidate(n, false))
		c.Await(Limit, n.clean)
		if err := n.ready(); cluster.CodeOf(err) == cluster.CodeLocked {
			t.Errorf("a normal node waits to be unlocked: %v", err)
		}
		c.Must(Candidate(n, true))
		c.Await(Limit, c.following)
		var reply rpc.LocalKeysReply
		masterd := rpc.NewLocalClient(n.dialMasterd)
		defer masterd.Close()
		if err := masterd.Do(t.Context(), "GET", rpc.LocalKeysState, nil, &reply); err != nil || reply.Locked || !reply.Present {
			t.Errorf("%+v, %v", reply, err)
		}
	})
}

// TestG7LockInterrupted ends the power of the only candidate before each write of a change of
// its lock. Raft runs meanwhile. One person starts it again, and it finishes.
func TestG7LockInterrupted(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, on := range []bool{true, false} {
		Run(t, 1, Options{}, func(t *testing.T, c *Cluster) {
			alice, n := c.Hire("alice"), c.Node(1)
			var left atomic.Int64 // writes that succeed
			never := int64(1 << 40)
			left.Store(never)
			n.Crash()
			n.fault = func(string) error {
				if left.Add(-1) < 0 {
					return errNotLocked
				}
				return nil
			}
			n.Start()
			done := false
			for writes := int64(0); !done; writes++ {
				c.Lock(!on)
				c.Await(Limit, c.following)
				c.Pass(time.Second)
				left.Store(writes)
				c.Lock(on)
				c.Pass(time.Second)
				if done = left.Load() >= 0; done && writes < 5 {
					t.Errorf("only %d writes", writes)
				}
				n.Crash()
				n.loseMemory()
				left.Store(never)
				n.Start()
				c.Await(Limit, func() error {
					if n.ready() == nil {
						return nil
					}
					if err := n.locked(); err != nil {
						return err
					}
					return n.Unlock(alice)
				})
				c.Await(Limit, c.following)
			}
		})
	}
}
