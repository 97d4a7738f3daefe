package vcluster

import (
	"os"
	"time"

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
