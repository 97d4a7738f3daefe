package vcluster

import (
	"encoding/json"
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
	"rolekey/rpc"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
)

// TestG5RecoveryKeepsFilesOfUnknownGrants: the recovered state has no grants, because all were
// described on the other side.
func TestG5RecoveryKeepsFilesOfUnknownGrants(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		n4 := c.Node(4)
		c.recoverMinority(id, func() {
			c.describeOffer()
			c.change(state.KindNodeChange, state.NodeChange{Node: n4.ID, AddTags: []string{"db"}})
			c.Await(Limit, func() error { return n4.has("token", true) })
		})
		c.healAfterRecovery()
		c.Pass(time.Minute)
		n4.wantSecret("first")
		c.wantVerifySays("node "+string(n4.Name)+": map", "its grants are suspended")
		var plan wire.GrantsPlan
		c.post("/2/grants/confirm", `{"nodes":["node4"],"dry_run":true}`, &plan)
		if !strings.Contains(fmt.Sprint(plan.Losses), "deletes the files of grant token") {
			t.Errorf("plan %+v", plan)
		}
		c.post("/2/grants/confirm", `{}`, &plan)
		c.awaitReturned()
		c.Await(Limit, func() error { return n4.has("token", false) })
	})
}

// TestG4RecoveryKeepsNoRevokedFiles: a node was away when it lost its grants, and the recovery
// knew that. It deletes the files without a confirmation.
func TestG4RecoveryKeepsNoRevokedFiles(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		n4 := c.Node(4)
		c.offer(n4)
		n4.PowerOff()
		c.change(state.KindGrants, state.GrantsChange{Text: "# none", Was: cluster.DigestOf([]byte(offered))})
		c.Pass(time.Minute)
		left, _ := c.lose()
		c.goOn(left, id)
		c.Await(Limit, left.ready)
		c.Heal()
		n4.Start()
		c.Await(Limit, func() error { return n4.has("token", false) })
	})
}

// revocationsOfNode4 take the grants db and token from node 4.
var revocationsOfNode4 = [][3]string{
	{http.MethodDelete, "/2/nodes/node4/tags", `["db"]`},
	{http.MethodPost, "/2/nodes/node4/modify", `{"offline":true}`},
}

// TestG5HeldNodeKeepsFilesUntilRootConfirms, whether it loses the grants before or after it is
// heard. Its certificate is revoked at once, and the files are remaining access.
func TestG5HeldNodeKeepsFilesUntilRootConfirms(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, request := range revocationsOfNode4 {
		for _, heard := range []bool{true, false} {
			t.Run(fmt.Sprint(request[2], " heard ", heard), func(t *testing.T) {
				recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
					n4 := c.Node(4)
					c.offer(n4)
					left := c.recoverMinority(id, func() { c.setSecret("second") })
					if heard {
						c.healAfterRecovery()
						c.awaitReturned("node4 grants")
					}
					for _, query := range []string{"?dry-run=1", ""} {
						if log := left.runJob(request[0], request[1]+query, request[2]); !strings.Contains(log, "keeps the files of all its grants") {
							t.Errorf("%s%s: %s", request[1], query, log)
						}
					}
					if !heard {
						c.healAfterRecovery()
					}
					c.Pass(time.Minute)
					n4.wantSecret("second")
					c.wantVerifySays("grant of node " + string(n4.Name) + " may still work")
					c.wantRevokedCertificates()
					var plan wire.GrantsPlan
					c.post("/2/grants/confirm", `{"nodes":["node4"],"dry_run":true}`, &plan)
					if len(plan.Losses) == 0 {
						t.Errorf("the plan names no loss: %+v", plan)
					}
					c.post("/2/grants/confirm", `{}`, &plan)
					c.Await(Limit, func() error { return n4.has("token", false) })
					left.awaitRecoveryEntries()
				})
			})
		}
	}
}

// runJob orders a job on a node that is a master, perhaps beside another one, and returns its log.
func (n *Node) runJob(verb, path, body string) (log string) {
	n.c.t.Helper()
	client := rpc.NewLocalClient(n.dialMasterd)
	defer client.Close()
	var id int64
	n.c.must(client.Do(n.c.t.Context(), verb, path, json.RawMessage(body), &id))
	n.c.Await(Limit, func() error {
		var job struct{ Status state.JobStatus }
		text, err := n.Ask(fmt.Sprint("/2/jobs/", id))
		if log = string(text); err == nil && (json.Unmarshal(text, &job) != nil || job.Status != state.JobSuccess) {
			return fmt.Errorf("the job has not succeeded: %s", text)
		}
		return err
	})
	return log
}

func (c *Cluster) wantRevokedCertificates() {
	c.t.Helper()
	st, err := c.State()
	c.must(err)
	if len(st.Grants.Authorities[0].Revoked) == 0 {
		c.t.Error("no certificate is revoked")
	}
}

// TestG4UnheardNodeWithoutNewerMapDeletesFiles as soon as it is heard, without a confirmation.
func TestG4UnheardNodeWithoutNewerMapDeletesFiles(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, request := range revocationsOfNode4 {
		recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
			n4 := c.Node(4)
			c.offer(n4)
			left := c.recoverMinority(id, func() {})
			left.runJob(request[0], request[1], request[2])
			c.healAfterRecovery()
			c.Await(Limit, func() error { return n4.has("token", false) })
			left.awaitRecoveryEntries()
		})
	}
}

// TestG5RemovalNamesFilesThatHeldNodeLoses in its dry run.
func TestG5RemovalNamesFilesThatHeldNodeLoses(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		p := newCrowd(c, "alice")
		c.offer(c.Node(4))
		c.recoverMinority(id, func() { c.setSecret("second") })
		c.healAfterRecovery()
		c.awaitReturned("node4 grants")
		var job int64
		c.must(p.order("alice", http.MethodDelete, "/2/nodes/node4?dry-run=1", nil, &job))
		if log := fmt.Sprint(c.Job(job).Log); !strings.Contains(log, "deletes or overwrites the files of its grants db, token, web") {
			t.Error(log)
		}
	})
}

// awaitRecoveryEntries waits until the remaining access has entries about a recovery for exactly these holders.
func (n *Node) awaitRecoveryEntries(want ...remaining.Holder) {
	n.c.t.Helper()
	n.c.Await(Limit, func() error {
		var list wire.Remaining
		text, err := n.Ask("/2/remaining")
		if err != nil {
			return err
		}
		if err := json.Unmarshal(text, &list); err != nil {
			return err
		}
		var got []remaining.Holder
		for _, e := range list.Remaining {
			if e.Reason == remaining.Recovered || e.Holder == remaining.Recovery {
				got = append(got, e.Holder)
			}
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("want entries of %v: %s", want, text)
		}
		return nil
	})

	list, err := n.Masterd().Remaining()
	n.c.must(err)
	for _, e := range list {
		n.wantAgreement(agreement.DescribeEntry(e))
	}
}
