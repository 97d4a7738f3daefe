package vcluster

import (
	"net/http"
	"os"
	"testing"
	"time"

	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// TestG4SuccessorHasTheMachineKey: root's key is copied to the machine that replaces node 4 at another
// address. The former machine stays listed through a promotion and a change of master.
func TestG4SuccessorHasTheMachineKey(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		const entry = "node4 ssh-key node2 machine-key listed"
		const keyFile = "/root/.ssh/id_ed25519"

		former := c.Node(4)
		c.giveMachineKey(former, c.Node(2))
		c.Pass(62 * time.Second)
		former.Crash()
		defer former.local.Close()

		n := c.newNode(9)
		n.Name, n.ID = former.Name, former.ID
		c.Nodes[3] = n
		key, err := os.ReadFile(former.at.In(keyFile))
		c.must(err)
		c.must(os.MkdirAll(n.at.In("/root/.ssh"), 0o700))
		c.must(os.WriteFile(n.at.In(keyFile), key, 0o600))

		n.Start()
		join := rpc.JoinRequest{Token: c.readdToken(n)}
		c.Await(Limit, func() error { return n.local.Do(t.Context(), http.MethodPost, rpc.LocalJoin, join, &rpc.JoinReply{}) })
		c.Settle()
		c.Must(Candidate(n, true))
		c.Pass(62 * time.Second)
		first := c.wantMachineKeys("the successor is a candidate", entry)[0]

		c.changeMaster()
		if e := c.wantMachineKeys("new master", entry)[0]; e.ID != first.ID {
			t.Errorf("got the ID %s, want %s as before", e.ID, first.ID)
		}
	})
}
