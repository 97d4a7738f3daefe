package vcluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// callAsSync sends a request to the master's socket as "rolekey ganeti sync" does.
func (c *Cluster) callAsSync(verb, path string, body, into any) error {
	text, err := json.Marshal(body)
	c.must(err)
	r, err := http.NewRequestWithContext(c.t.Context(), verb, "http://masterd"+path, bytes.NewReader(text))
	c.must(err)
	r.Header = http.Header{"Content-Type": {"application/json"}, wire.GanetiSyncHeader: {"1"}}
	master := c.Master()
	t := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return master.dialMasterd(ctx) }}
	defer t.CloseIdleConnections()
	a, err := t.RoundTrip(r)
	if err != nil {
		return err
	}
	defer a.Body.Close()
	if text, err = io.ReadAll(a.Body); err != nil || a.StatusCode != http.StatusOK {
		return errors.Join(err, fmt.Errorf("%s: status %d: %s", path, a.StatusCode, text))
	}
	return json.Unmarshal(text, into)
}

func (c *Cluster) storeGanetiRoles(serial int64, candidates []*Node, regular ...*Node) (out wire.GanetiRolesStored, err error) {
	roles := wire.GanetiRoles{UUID: statetest.GanetiUUID, Serial: serial}
	for _, n := range candidates {
		roles.Candidates = append(roles.Candidates, n.Name)
	}
	for _, n := range regular {
		roles.Regular = append(roles.Regular, n.Name)
	}
	err = c.callAsSync(http.MethodPut, "/2/ganeti/roles", roles, &out)
	return out, err
}

func (c *Cluster) mustStoreRoles(serial int64, candidates []*Node, regular ...*Node) wire.GanetiRolesStored {
	c.t.Helper()
	out, err := c.storeGanetiRoles(serial, candidates, regular...)
	c.must(err)
	return out
}

func (c *Cluster) syncRole(n *Node, candidate bool, want state.JobStatus) {
	c.t.Helper()
	var id int64
	c.must(c.callAsSync(http.MethodPost, "/2/nodes/"+string(n.Name)+"/modify", wire.NodeModify{MasterCandidate: &candidate}, &id))
	if j := c.Job(id); j.Status != want || j.Actor != state.GanetiSyncActor {
		c.t.Fatalf("the job of %q about %s is %s: %s", j.Actor, n.Short(), j.Status, j.Error)
	}
	c.Settle()
}

// adoptGaneti adopts a Ganeti whose candidates are the nodes 1 to 3, as here.
func (c *Cluster) adoptGaneti() {
	c.t.Helper()
	c.Await(Limit, func() error {
		st, err := c.State()
		if err == nil && st.FeatureLevel < state.LevelGaneti {
			err = errors.New("the feature level is too low")
		}
		return err
	})
	c.change(state.KindParamsChange, statetest.GanetiParams(cluster.GanetiFull))
	root := rpc.NewLocalClient(c.Master().dialMasterd)
	defer root.Close()
	c.must(root.Do(c.t.Context(), http.MethodPut, "/2/ganeti", wire.GanetiAdoption{Mode: cluster.GanetiFull, UUID: statetest.GanetiUUID}, nil))
	c.mustStoreRoles(10, c.Nodes[:3], c.Nodes[3:]...)
}

func TestGanetiRecordSurvivesFailover(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 5, Options{}, func(t *testing.T, c *Cluster, _ age.Identity) {
		c.adoptGaneti()
		first, n4, n5 := c.Master(), c.Node(4), c.Node(5)
		others := slices.DeleteFunc(slices.Clone(c.Nodes[:3]), func(n *Node) bool { return n == first })
		c.mustStoreRoles(11, append(slices.Clone(others), n4, n5), first)
		c.syncRole(n4, true, state.JobSuccess)
		c.Must(Candidate(n5, false))
		c.must(c.callAsSync(http.MethodPost, "/2/failover", wire.Failover{To: string(others[0].Name)}, new(wire.FailoverDone)))
		c.syncRole(first, false, state.JobSuccess)
		c.allAgain(3)

		c.Master().PowerOff()
		c.Await(Limit, func() error {
			_, err := c.storeGanetiRoles(10, c.Nodes[:3], n4, n5)
			if err == nil {
				t.Fatal("the next master takes an older configuration")
			}
			if strings.Contains(err.Error(), "older than the stored one") {
				return nil
			}
			return err
		})
		others[0].Start()
		c.Heal()
		c.Settle()
		c.syncRole(n5, true, state.JobError)
		c.mustStoreRoles(12, c.Nodes[:4], n5)
		c.syncRole(first, true, state.JobSuccess)
	})
}

func TestNodeThatGanetiRemovesLosesItsGrants(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 5, Options{}, func(t *testing.T, c *Cluster, _ age.Identity) {
		n4, n5 := c.Node(4), c.Node(5)
		c.offer(n4, n5)
		c.adoptGaneti()
		copied, err := certificates(n5.given("db", "cert.pem"))
		c.must(errors.Join(err, n4.accepts(copied[0])))
		if j := c.Job(c.mustStoreRoles(11, c.Nodes[:3], n4).Job); j.Status != state.JobSuccess || len(j.Unreachable) > 0 {
			t.Fatalf("the job is %s: %s; open: %+v", j.Status, j.Error, j.Unreachable)
		}
		c.must(errors.Join(n5.has("db", false), n5.has("web", false), n5.has("token", false), n4.has("db", true)))
		if n4.accepts(copied[0]) == nil {
			t.Error("the certificate of the removed node is accepted")
		}
	})
}

// After a recovery, the former candidates return only as far as Ganeti still wants them.
func TestRecoveryBesideGaneti(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		c.adoptGaneti()
		c.Settle()
		left, lost := c.lose()
		c.goOn(left, id)
		c.mustStoreRoles(11, []*Node{left, lost[0], c.Node(4)}, lost[1])
		c.Heal()
		for _, n := range lost {
			n.Start()
		}
		c.allAgain(2)
		c.syncRole(c.Node(4), true, state.JobError)
		if st, err := c.State(); err != nil || !st.Node(lost[0].ID).Flags.MasterCandidate {
			t.Errorf("%s is no candidate again: %v", lost[0].Short(), err)
		}
	})
}

func TestRestoreKeepsTheRecordOfGaneti(t *testing.T) {
	suite.Require(t, suite.Slow)
	id, err := NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	Run(t, 4, Options{Recovery: id.Recipient().String()}, func(t *testing.T, c *Cluster) {
		c.adoptGaneti()
		held := c.Node(4)
		c.Must(Candidate(held, false))
		backup, err := c.Master().ClearBackup(id)
		c.must(err)
		before, err := c.State()
		c.must(err)
		for _, n := range c.Nodes {
			n.PowerOff()
		}
		c.Heal()
		fresh := c.Machine()
		fresh.ID = cluster.NewUUID()
		c.Await(Limit, func() error {
			_, err := fresh.Restore(rpc.RestoreRequest{Cluster: before.Cluster.UUID, Node: fresh.ID, Incarnation: 1, Name: fresh.Name, SSHSetup: true, Backup: backup}, id)
			return err
		})
		c.Await(Limit, fresh.ready)
		st, err := c.State()
		c.must(err)
		if g := st.Ganeti; g == nil || g.Serial != 10 || !g.Recovered || !st.Node(held.ID).Ganeti.Held {
			t.Errorf("record %+v, node %+v", g, st.Node(held.ID).Ganeti)
		}
	})
}

func TestDrainStopsOnlyPromotionsOfSync(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, _ age.Identity) {
		c.adoptGaneti()
		demoted := c.other()
		c.mustStoreRoles(11, slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return n == demoted }), demoted)
		c.must(c.Master().Masterd().DrainQueue(t.Context(), true, "test", rpc.NewRequestID()))
		err := c.callAsSync(http.MethodPost, "/2/nodes/"+string(c.Node(4).Name)+"/modify", wire.NodeModify{MasterCandidate: new(true)}, new(int64))
		if err == nil || !strings.Contains(err.Error(), "drained") {
			t.Errorf("the promotion: %v", err)
		}
		c.syncRole(demoted, false, state.JobSuccess)
	})
}
