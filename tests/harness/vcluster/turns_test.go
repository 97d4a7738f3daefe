package vcluster

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/noded/system"
	"rolekey/noded/system/systemtest"
	"rolekey/rpc"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
)

const (
	quorumUnit   = "etcd.service"
	quorumGrants = `
[authority.etcd]
[grant.peer]
to = ["tag:etcd"]
certificate = "etcd"
lifetime = "1h"
restart = "etcd.service"
[grant.token]
to = ["tag:etcd"]
secret = "token"
restart = "etcd.service"
[grant.client]
to = ["tag:client"]
certificate = "etcd"
`
)

// quorum is a service on several nodes that can only be restarted.
type quorum struct {
	*Cluster
	members []*Node
	before  map[*Node]int // restarts before the last change
}

// newQuorum deploys the service as an administrator does: the grants first, while the unit is
// stopped everywhere.
func newQuorum(c *Cluster, startTime time.Duration, members ...*Node) *quorum {
	q := &quorum{c, members, map[*Node]int{}}
	for _, n := range members {
		n.Systemd.Install(quorumUnit, systemtest.Unit{CannotReload: true, StartTime: startTime})
		n.Systemd.Stop(quorumUnit)
		c.change(state.KindNodeChange, state.NodeChange{Node: n.ID, AddTags: []string{"etcd"}})
	}
	c.setSecret("first")
	var plan wire.GrantsPlan
	c.Await(Limit, func() error {
		return q.callMaster(http.MethodPut, "/2/grants", wire.GrantsPut{Text: quorumGrants}, &plan)
	})
	if j := c.Job(plan.Job); len(j.Unreachable) > 0 {
		c.t.Fatalf("the first deployment: %+v", j.Unreachable)
	}
	for _, n := range members {
		n.Systemd.Start(quorumUnit)
	}
	c.Pass(startTime + 5*time.Second)
	q.wantRestarts(0, members...)
	return q
}

func (c *Cluster) callMaster(verb, path string, body, reply any) error {
	client := rpc.NewLocalClient(c.Master().dialMasterd)
	defer client.Close()
	return client.Do(c.t.Context(), verb, path, body, reply)
}

func (q *quorum) changeFiles(secret string) {
	for _, n := range q.members {
		q.before[n] = n.Systemd.CountRestarts(quorumUnit)
	}
	q.setSecret(secret)
}

func (q *quorum) listStarting() []*Node {
	return slices.DeleteFunc(slices.Clone(q.members), func(n *Node) bool { return n.Systemd.ReadState(quorumUnit) != system.UnitStarting })
}

// watch waits for something, and fails as soon as two nodes restart at once.
func (q *quorum) watch(limit time.Duration, until func() error) {
	q.t.Helper()
	q.Await(limit, func() error {
		if starting := q.listStarting(); len(starting) > 1 {
			q.t.Fatalf("%s and %s restart at once", starting[0].Short(), starting[1].Short())
		}
		return until()
	})
}

func (q *quorum) checkRestarts(want int, nodes ...*Node) error {
	for _, n := range nodes {
		if got := n.Systemd.CountRestarts(quorumUnit) - q.before[n]; got != want {
			return fmt.Errorf("%s has restarted the unit %d times, want %d", n.Short(), got, want)
		}
	}
	return nil
}

func (q *quorum) wantRestarts(want int, nodes ...*Node) {
	q.t.Helper()
	q.must(q.checkRestarts(want, nodes...))
}

// awaitRestarts waits until the nodes have restarted once, and run.
func (q *quorum) awaitRestarts(limit time.Duration, nodes ...*Node) {
	q.t.Helper()
	q.watch(limit, func() error {
		if len(q.listStarting()) > 0 {
			return errors.New("a unit starts")
		}
		return q.checkRestarts(1, nodes...)
	})
}

// awaitHolder returns the node that restarts next, and the other members.
func (q *quorum) awaitHolder() (holder *Node, others []*Node) {
	q.t.Helper()
	q.watch(Limit, func() error {
		if len(q.listStarting()) == 0 {
			return errors.New("no unit starts")
		}
		return nil
	})
	holder = q.listStarting()[0]
	return holder, slices.DeleteFunc(slices.Clone(q.members), func(n *Node) bool { return n == holder })
}

// wantBlocked checks that the status of each node names the obstacle and the command.
func (q *quorum) wantBlocked(obstacle *Node, nodes ...*Node) {
	q.t.Helper()
	q.Pass(20 * time.Second)
	q.wantRestarts(0, nodes...)
	for _, n := range nodes {
		q.WantAgreement(agreement.Failure{Code: "service-problem", Text: quorumUnit + " on " + n.Short()})
		status, err := readJSON[wire.GrantsStatus](q.Master(), "/2/grants/status?node="+n.Short())
		q.must(err)
		if !slices.ContainsFunc(status.Nodes[0].Reloads, func(r wire.GrantReload) bool {
			return r.Blocked && strings.Contains(r.Problem, string(obstacle.Name)) && strings.Contains(r.Problem, "gnt-cluster grants allow-restart "+quorumUnit)
		}) {
			q.t.Fatalf("the status does not say why %s waits: %+v", n.Short(), status.Nodes[0].Reloads)
		}
	}
}

func (q *quorum) allowRestart(want int) {
	q.t.Helper()
	var got wire.AllowedRestarts
	q.must(q.callMaster(http.MethodPost, "/2/grants/allow-restart", wire.AllowRestart{Unit: "etcd"}, &got))
	if len(got.Nodes) != want {
		q.t.Fatalf("the override covers %+v", got)
	}
}

// TestTurnOutlastsFailover: the next master lets nobody else restart while the holder does.
func TestTurnOutlastsFailover(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 6, Options{}, func(t *testing.T, c *Cluster) {
		q := newQuorum(c, 20*time.Second, c.Nodes[3:]...)
		q.changeFiles("second")
		holder, others := q.awaitHolder()
		old := c.Master()
		old.Crash()
		c.Master()
		if st, err := c.State(); err != nil || st.FindRestarts(quorumUnit).Permit.Node != holder.ID {
			t.Fatalf("the next master does not know the turn: %v", err)
		}
		q.wantRestarts(0, others...)
		old.Start()
		q.awaitRestarts(2*Limit, q.members...)
	})
}

// TestTurnsAfterRecovery: the restarts go on in turn after the majority of the voters is lost.
func TestTurnsAfterRecovery(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 6, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		q := newQuorum(c, 30*time.Second, c.Nodes[3:]...)
		q.changeFiles("second")
		_, others := q.awaitHolder()
		left, _ := c.lose()
		c.goOn(left, id)
		q.watch(10*Limit, func() error {
			if slices.ContainsFunc(others, func(n *Node) bool { return q.checkRestarts(0, n) == nil }) {
				return errors.New("a node has not restarted")
			}
			return nil
		})
	})
}

// TestDeadHolderStopsRestarts until root overrides that, also if it is set offline.
func TestDeadHolderStopsRestarts(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, release := range map[string]func(*quorum, *Node){
		"offline":  func(q *quorum, n *Node) { q.Must(Offline(n, true)); q.allowRestart(2) },
		"override": func(q *quorum, _ *Node) { q.allowRestart(2) },
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 4, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
				q := newQuorum(c, 3*time.Second, c.Nodes[1:]...)
				q.changeFiles("second")
				holder, others := q.awaitHolder()
				holder.PowerOff()
				q.wantBlocked(holder, others...)
				release(q, holder)
				q.awaitRestarts(5*time.Minute, others...)
			})
		})
	}
}

// TestOverrideCoversDueRestarts, and no later ones.
func TestOverrideCoversDueRestarts(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		q := newQuorum(c, 3*time.Second, c.Nodes...)
		down, up := c.Node(3), c.Nodes[:2]
		down.Systemd.Crash(quorumUnit)
		q.changeFiles("second")
		q.wantBlocked(down, up...)
		q.allowRestart(2)
		q.awaitRestarts(Limit, up...)
		c.must(c.Master().auditedAll(`"op":"restart-override"`, `"target":"etcd.service"`, `"ignored":"`+string(down.Name)))
		c.Pass(5 * time.Second)
		q.changeFiles("third")
		q.wantBlocked(down, up...)
		down.Systemd.Start(quorumUnit)
		q.awaitRestarts(Limit, up...)
		q.wantRestarts(0, down)
	})
}

// TestFatalFilesStopOneNode: the other nodes keep the service up.
func TestFatalFilesStopOneNode(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		q := newQuorum(c, time.Second, c.Nodes...)
		for _, n := range c.Nodes {
			n.Systemd.Install(quorumUnit, systemtest.Unit{StartTime: time.Second, DiesOnStart: true})
		}
		q.changeFiles("fatal")
		holder, others := q.awaitHolder()
		q.wantBlocked(holder, others...)
	})
}

// TestExpiryEndsTheWait: blocked restarts take place, in turn, shortly before the loaded
// certificates end.
func TestExpiryEndsTheWait(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 1, Lease: time.Minute}, func(t *testing.T, c *Cluster) {
		q := newQuorum(c, 3*time.Second, c.Nodes...)
		loaded, err := certificates(c.Node(1).given("peer", "cert.pem"))
		c.must(err)
		c.Node(3).Systemd.Crash(quorumUnit)
		c.Pass(time.Until(loaded[0].NotAfter) - 14*time.Minute)
		q.wantBlocked(c.Node(3), c.Nodes[:2]...)
		q.awaitRestarts(time.Until(loaded[0].NotAfter), c.Nodes[:2]...)
	})
}

// TestG5RevocationRestartsNothing: the job and the list of remaining access name the services,
// until they are restarted.
func TestG5RevocationRestartsNothing(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		q, client := newQuorum(c, time.Second, c.Nodes[:2]...), c.Node(4)
		c.change(state.KindNodeChange, state.NodeChange{Node: client.ID, AddTags: []string{"client"}})
		c.Await(Limit, func() error { return client.has("client", true) })
		var job int64
		c.must(q.callMaster(http.MethodDelete, "/2/nodes/node4/tags", []string{"client"}, &job))
		if j := c.Job(job); len(j.Unreachable) > 0 || !strings.Contains(fmt.Sprint(j.Log), "etcd.service on node1.vc.test, etcd.service on node2.vc.test: a revocation restarts nothing") {
			t.Errorf("unreachable %v, log %v", j.Unreachable, j.Log)
		}
		wantStale := func(nodes ...*Node) {
			t.Helper()
			list := slices.DeleteFunc(c.readRemaining(), func(e remaining.Entry) bool { return e.Reason != remaining.StaleCRL })
			if !slices.EqualFunc(list, nodes, func(e remaining.Entry, n *Node) bool {
				return e.Node == n.Name && strings.Contains(e.Detail, "has run since")
			}) {
				t.Fatalf("%v", list)
			}
			c.wantEntriesInStatus(list...)
		}
		wantStale(q.members...)
		c.Node(1).Systemd.Start(quorumUnit)
		c.Pass(2 * time.Second)
		c.changeMaster()
		wantStale(c.Node(2))
		q.wantRestarts(0, q.members...)
	})
}

// TestTurnRequestsAreChecked: a node gets turns only for its own units, under one name for each,
// and only so many.
func TestTurnRequestsAreChecked(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		newQuorum(c, time.Second, c.Nodes[:2]...)
		member, outsider := c.Node(2).Steal(), c.Node(3).Steal()
		ask := func(as *Loot, unit string) (reply rpc.RestartTurnReply, err error) {
			err = as.Call(c.Master(), rpc.Masterd, rpc.MethodRestartTurn, "", rpc.RestartTurnRequest{Unit: unit}, &reply)
			return reply, err
		}
		_, err := ask(outsider, quorumUnit)
		c.Refused("a node without the grant", err, cluster.CodeForbidden)
		_, err = ask(member, "sshd.service")
		c.Refused("another unit", err, cluster.CodeForbidden)
		for range 25 {
			for _, name := range []string{"etcd", quorumUnit} {
				_, err := ask(member, name)
				c.must(err)
			}
		}
		st, err := c.State()
		c.must(err)
		if len(st.Restarts) != 1 || st.Restarts[0].Permit.Number != 20 {
			t.Errorf("after 50 requests: %+v", st.Restarts)
		}
	})
}
