package vcluster

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
)

// TestG7FullDisk demotes a voter while another one cannot write. The two remaining voters
// would have to decide together, so the demotion is refused, as with a dead voter. Other
// changes work, and the voter with the full disk can be demoted.
func TestG7FullDisk(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, fail := range map[string]func(*Node) func(){"full": (*Node).Full, "read-only": (*Node).ReadOnly, "hanging": (*Node).Hangs} {
		t.Run(name, func(t *testing.T) {
			Run(t, 4, Options{Pool: 2, SmallDisks: true}, func(t *testing.T, c *Cluster) {
				c.Must(Candidate(c.Node(3), true))
				c.Settle()
				st, err := c.State()
				c.must(err)
				var others []*Node
				for _, v := range st.Voters() {
					if n := c.ByID(v); n != c.Master() {
						others = append(others, n)
					}
				}
				broken, leaving := others[0], others[1]
				free := sync.OnceFunc(fail(broken))
				defer free()
				began := c.Now()
				j := c.Do(Candidate(leaving, false))
				if j.Status != state.JobError || !strings.Contains(j.Error, broken.Short()) || !strings.Contains(j.Error, "cannot store raft's log") {
					t.Errorf("demoting the other voter: %s: %s", j.Status, j.Error)
				}
				for _, on := range []bool{true, false} {
					c.Must(Offline(c.Node(4), on))
				}
				c.Must(Candidate(broken, false))
				c.Must(Candidate(leaving, false))
				if took := c.Now() - began; took > 30*time.Second {
					t.Errorf("all of it took %v", took)
				}
				free()
				c.Must(Candidate(leaving, true))
				c.Must(Candidate(broken, true))
			})
		})
	}
}

// TestG7NoRoomAnywhere: if a majority cannot write, no change is possible. The error
// names the full disks.
func TestG7NoRoomAnywhere(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		master := c.Master()
		var room []func()
		for _, n := range c.Nodes {
			if n != master {
				room = append(room, n.Full())
			}
		}
		began := c.Now()
		_, err := c.SubmitTo(master, Offline(c.other(), true))
		if err == nil || !strings.Contains(err.Error(), "no space left on device") || !strings.Contains(err.Error(), string(c.other().Name)) {
			t.Errorf("a change that nobody stores: %v", err)
		}
		if took := c.Now() - began; took > 30*time.Second {
			t.Errorf("the answer took %v", took)
		}
		for _, free := range room {
			free()
		}
		c.Await(Limit, func() error {
			st, err := c.State()
			if err != nil {
				return err
			}
			for id, j := range st.Jobs {
				if j.Status == state.JobQueued || j.Status == state.JobRunning {
					return fmt.Errorf("job %d is %s", id, j.Status)
				}
			}
			return nil
		})
		c.Must(Offline(c.other(), false))
	})
}

// TestG7FullDiskElection: a voter with a full disk waits for its disk when a new term
// begins, instead of crashing. It then continues by itself, with or without a restart.
func TestG7FullDiskElection(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, restart := range []bool{false, true} {
		Run(t, 5, Options{Pool: 5}, func(t *testing.T, c *Cluster) {
			old := c.Master()
			broken := c.other()
			free := broken.Full()
			if restart {
				broken.Restart()
			}
			old.Crash()
			c.Master()
			c.Pass(10 * time.Second)
			for _, err := range broken.Exits() {
				t.Errorf("the voter without room: %v", err)
			}
			free()
			old.Start()
			c.Settle()
		})
	}
}

// TestG5FullDiskDemotion: a voter starts on a full disk, and waits for room. Meanwhile it loses its
// role, and with it its keys.
func TestG5FullDiskDemotion(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		n := c.other()
		free := sync.OnceFunc(n.Full())
		defer free()
		n.Restart()
		c.Pass(2 * time.Second)
		c.Must(Candidate(n, false))
		c.Await(Limit, n.clean)
	})
}

// TestG7KilledWhileItsDiskHangs kills a voter whose disk hangs, also while it starts.
func TestG7KilledWhileItsDiskHangs(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		n := c.other()
		free := n.Hangs()
		defer free()
		for range 3 {
			n.Restart()
			c.Pass(2 * time.Second)
		}
		free()
	})
}
