package vcluster

import (
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
)

// plantRestrictedLine gives a person a hand-written line that no acknowledgement names, because its
// option keeps it from being an emergency key.
func (p *crowd) plantRestrictedLine(n *Node, name string) {
	p.t.Helper()
	text, err := os.ReadFile(n.AuthorizedKeys())
	p.must(err)
	p.must(os.WriteFile(n.AuthorizedKeys(), append(text, `from="192.0.2.0/24" `...), 0o600))
	p.appendLine(n, name)
}

func (c *Cluster) runVerifyJob() {
	c.t.Helper()
	op, err := opcode.New(opcode.ClusterVerify, "", wire.Verify{})
	c.must(err)
	id, err := c.Master().Masterd().Submit(c.t.Context(), []json.RawMessage{op.Body}, []string{op.Summary}, "test", rpc.NewRequestID())
	c.must(err)
	c.Job(id)
}

// TestG4KnownLineOnSilentNode: a command has shown bob's line in a cluster that has never revoked a key.
// The node then loses power, and bob is removed.
func TestG4KnownLineOnSilentNode(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, show := range map[string]func(*Cluster){
		"verify":      (*Cluster).runVerifyJob,
		"admin found": func(c *Cluster) { c.must(c.callMaster(http.MethodGet, "/2/root-keys", nil, &wire.FoundKeys{})) },
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 2, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
				p, n := newCrowd(c, "alice", "bob"), c.Node(2)
				p.plantRestrictedLine(n, "bob")
				show(c)

				n.Crash()
				p.change(remove("bob"))
				list := c.wantRemaining("removed", "bob ssh-key node2 unmanaged-line open", "bob ssh-key node2 unreachable open")
				if list[0].Until != nil || list[1].Until == nil {
					t.Errorf("got %v, want a date only for Rolekey's line", list)
				}

				c.must(os.Remove(n.AuthorizedKeys()))
				n.Start()
				c.awaitNoneRemaining()
			})
		})
	}
}

// TestIncompleteReportReachesStatus: root's key file has more lines with a revoked key than a report
// may list.
func TestIncompleteReportReachesStatus(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		p, n := newCrowd(c, "alice", "bob"), c.Node(2)
		for range rpc.MaxRootKeys + 1 {
			p.appendLine(n, "bob")
		}

		p.change(remove("bob"))
		c.WantAgreement(agreement.Failure{Code: "remaining-unknown", Node: n.Short()})
	})
}

// TestG4ReplacedMachine: the former machine has a line of bob, and a key that opens another node. The master
// has not stored that line when other hardware joins in its place.
func TestG4ReplacedMachine(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		p, former := newCrowd(c, "alice", "bob"), c.Node(4)
		c.giveMachineKey(former, c.Node(2))
		p.plantRestrictedLine(former, "bob")
		c.Pass(62 * time.Second)
		c.runVerifyJob()
		former.Crash()
		defer former.local.Close()

		n := c.newNode(9)
		n.Name, n.ID = former.Name, former.ID
		c.Nodes[3] = n
		n.Start()

		var joined rpc.JoinReply
		join := rpc.JoinRequest{Token: c.readdToken(n)}
		c.Await(Limit, func() error { return n.local.Do(t.Context(), http.MethodPost, rpc.LocalJoin, join, &joined) })
		if joined.Replaced == nil || !slices.Contains(joined.Replaced.Addresses, former.Addr) {
			t.Fatalf("the join names the replaced machine %+v, want the one at %s", joined.Replaced, former.Addr)
		}

		const ownKey = "node4 ssh-key node2 machine-key listed"
		c.Settle()
		c.Must(Candidate(n, true))
		c.wantMachineKeys("the new machine is a candidate", ownKey)

		c.changeMaster()
		p.change(remove("bob"))
		list := c.wantRemaining("bob is removed",
			"bob ssh-key node4 removed-machine listed", ownKey, "node4 ssh-key node4 removed-machine listed")
		if list[0].Until != nil {
			t.Errorf("got %v, want no date for the hand-written line", list[0])
		}

		const path = "/2/remaining/dismiss"
		refusal := c.Master().askForRefusal(http.MethodPost, path, `{"ids":["`+remaining.IdentifyMachine(n.ID)+`"]}`)
		if !strings.HasSuffix(refusal.Hint, remaining.FormatDismissal(joined.Replaced.ID)) {
			t.Errorf("got %#v for the ID that noded leave of 0.9.0 prints, want a refusal that names %s", refusal, joined.Replaced.ID)
		}

		c.must(c.callMaster(http.MethodPost, path, wire.RemainingDismiss{IDs: []string{joined.Replaced.ID}}, &json.RawMessage{}))
		c.wantRemaining("dismissed", ownKey)
	})
}

// TestSpareMachineIsNoCopy replaces a machine by a spare one whose noded has been running, outside the
// cluster, while the former machine still called the candidates.
func TestSpareMachineIsNoCopy(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		newCrowd(c, "alice")
		former, spare := c.Node(4), c.newNode(9)
		spare.Name, spare.ID = former.Name, former.ID
		spare.Start()
		c.Pass(time.Minute)

		// A noded calls the candidates when it starts.
		former.Crash()
		former.Start()
		c.Settle()
		former.Crash()
		defer former.local.Close()

		c.Nodes[3] = spare
		join := rpc.JoinRequest{Token: c.readdToken(spare)}
		c.Await(Limit, func() error {
			return spare.local.Do(t.Context(), http.MethodPost, rpc.LocalJoin, join, &rpc.JoinReply{})
		})
		c.Settle()
		c.wantRemaining("the spare machine has joined", "node4 ssh-key node4 removed-machine listed")
	})
}
