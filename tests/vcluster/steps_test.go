package vcluster

import (
	"fmt"
	"os"
	"testing"
	"time"

	"rolekey/internal/testing/suite"
	"rolekey/masterd/state"
)

// step is the time between the moments at which changes are disturbed. It is half of a
// message's latency, so that each message is disturbed on its way and after its arrival.
var step = defaultLatency / 2

// moments is the approximate number of steps of a promotion and of a demotion.
var moments = map[bool]int{true: 16, false: 28}

// every makes the tests try all moments. Otherwise each run selects some.
var every = os.Getenv("ROLEKEY_VCLUSTER") == "all"

// disturbances are the faults that the tests cause on a node during a change.
var disturbances = map[string]func(c *Cluster, n *Node){
	// The daemons are killed, and the service manager starts them again.
	"restart": func(_ *Cluster, n *Node) { n.Restart() },
	// They stay down until the cluster has had time to continue without them.
	"crash": func(c *Cluster, n *Node) {
		n.Crash()
		c.Pass(8 * time.Second)
		n.Start()
	},
	// The network fails. When it works again, it delivers the delayed messages.
	"partition": func(c *Cluster, n *Node) {
		c.Partition(n)
		c.Pass(8 * time.Second)
		c.Heal()
	},
	// The machine loses power, so its peers do not notice that the connections have ended.
	"power": func(c *Cluster, n *Node) {
		n.PowerOff()
		c.Pass(8 * time.Second)
		c.Heal()
		n.Start()
	},
}

// TestG7EveryStep disturbs promotions and demotions at every message, on the master, on
// the changed node and on a voter. The cluster always reaches the committed state by
// itself, and repeating the command completes the change.
func TestG7EveryStep(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, who := range []string{"master", "target", "voter"} {
		for what, disturb := range disturbances {
			t.Run(who+"/"+what, func(t *testing.T) {
				suite.KeepInCI(t, what == "crash" || who == "master" && what == "partition")
				Run(t, 4, Options{}, func(_ *testing.T, c *Cluster) { everyStep(c, who, disturb) })
			})
		}
	}
}

// TestG7EveryStepOfAVoter demotes and promotes one of three voters. For a while the map
// then has one voter, while raft still has three.
func TestG7EveryStepOfAVoter(t *testing.T) {
	suite.Require(t, suite.Slow)
	for what, disturb := range disturbances {
		t.Run(what, func(t *testing.T) {
			suite.KeepInCI(t, what == "power")
			Run(t, 3, Options{Pool: 1}, func(_ *testing.T, c *Cluster) {
				for _, n := range c.Nodes[1:] {
					c.Must(Candidate(n, true))
				}
				c.Settle()
				c.eachMoment(func() *Node { return c.other() }, "master", disturb)
			})
		})
	}
}

func everyStep(c *Cluster, who string, disturb func(*Cluster, *Node)) {
	c.eachMoment(func() *Node { return c.Node(4) }, who, disturb)
}

// eachMoment causes faults at each moment of promotions and demotions of a node.
func (c *Cluster) eachMoment(choose func() *Node, who string, disturb func(*Cluster, *Node)) {
	c.t.Helper()
	for _, on := range []bool{true, false} {
		next := 0
		for over := false; !over; next++ {
			k := next
			if !every {
				k = c.rand.IntN(moments[on])
				over = true
			}
			target := choose()
			c.Must(Candidate(target, !on))
			c.Settle()
			over = c.disturbed(target, on, time.Duration(k)*step, who, disturb) || over
			if c.Master() != target {
				c.Must(Candidate(target, true))
				c.Settle()
			}
		}
	}
}

// disturbed makes one change, causes a fault after the given time, and reports whether the
// change had ended by then.
func (c *Cluster) disturbed(target *Node, on bool, after time.Duration, who string, disturb func(*Cluster, *Node)) (over bool) {
	c.t.Helper()
	master := c.Master()
	type submitted struct {
		id  int64
		err error
	}
	done := make(chan submitted, 1)
	daemon, first := master.Masterd(), c.nextJob()
	go func() {
		id, err := c.submit(daemon, Candidate(target, on))
		done <- submitted{id, err}
	}()
	c.Pass(after)
	st, err := daemon.State()
	c.must(err)
	over = st.Jobs[first] != nil && st.Jobs[first].Status.Ended()
	what := fmt.Sprintf("candidate=%t, %v after the request", on, after)
	disturb(c, c.pick(who, master, target))
	c.settled(what)
	if s := <-done; s.err == nil {
		c.agrees(what, s.id, target, on)
	}
	if c.Master() == target { // the election chose it
		c.moveMaster(what)
	}
	c.Must(Candidate(target, on))
	c.settled(what + ", and again")
	return over
}

func (c *Cluster) settled(what string) {
	c.t.Helper()
	if err := c.within(Limit, c.Check); err != nil {
		c.t.Fatalf("%s: not settled: %v", what, err)
	}
}

func (c *Cluster) nextJob() int64 {
	st, err := c.State()
	c.must(err)
	return st.NextJob
}

// agrees compares the result of a job with the node's new role.
func (c *Cluster) agrees(what string, id int64, target *Node, on bool) {
	c.t.Helper()
	j := c.Job(id)
	st, err := c.State()
	c.must(err)
	if is := st.Node(target.ID).Flags.MasterCandidate; j.Status == state.JobSuccess && is != on {
		c.t.Fatalf("%s: the job succeeded, and the node's flag is %t", what, is)
	}
}

// pick returns the node for a scenario.
func (c *Cluster) pick(who string, master, target *Node) *Node {
	switch who {
	case "master":
		return master
	case "target":
		return target
	}
	for _, n := range c.Nodes {
		if n != master && n != target {
			return n
		}
	}
	return nil
}
