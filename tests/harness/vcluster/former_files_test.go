package vcluster

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/noded/system/systemtest"
	"rolekey/tests/harness/suite"
)

// TestKnownSecretOfUnitWithoutProcess: the unit is active without a process, like wg-quick@, and an
// offline node blocks its restart.
func TestKnownSecretOfUnitWithoutProcess(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		suspect, peer := c.other(), c.Node(4)
		for _, n := range []*Node{suspect, peer} {
			n.Systemd.Install(quorumUnit, systemtest.Unit{CannotReload: true, NoProcess: true})
			c.change(state.KindNodeChange, state.NodeChange{Node: n.ID, AddTags: []string{"vpn"}})
		}
		c.setSecret("first")
		c.putGrantsText("[grant.token]\nto = ['tag:vpn']\nsecret = 'token'\nrestart = 'etcd.service'\n")
		c.Pass(time.Minute)

		c.Must(Offline(suspect, true))
		c.Pass(2 * time.Second)
		c.runSecretSet("second")
		c.Pass(10 * time.Second)
		c.wantEntries(remaining.KnownSecret, "allow-restart "+quorumUnit)
		c.changeMaster()
		c.wantEntries(remaining.KnownSecret, quorumUnit+" on node4")

		peer.Systemd.Start(quorumUnit)
		c.wantEntries(remaining.KnownSecret)
	})
}

// TestStaleCRLWhileNodedIsDown first revokes a certificate in a healthy cluster, which must list no
// service at any moment.
func TestStaleCRLWhileNodedIsDown(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
		newMesh(c, meshReloaded, systemtest.Unit{ReloadTime: 3 * time.Second})
		client, server := c.Node(4), c.Node(5)
		revoke := func() {
			c.change(state.KindNodeChange, state.NodeChange{Node: client.ID, AddTags: []string{"db"}})
			c.Await(Limit, func() error { return client.has("db", true) })
			c.change(state.KindNodeChange, state.NodeChange{Node: client.ID, DelTags: []string{"db"}})
		}

		revoke()
		for range 20 {
			c.wantEntries(remaining.StaleCRL)
			c.Pass(500 * time.Millisecond)
		}
		server.Stop()
		c.Pass(time.Minute)
		c.wantEntries(remaining.StaleCRL)

		revoke()
		c.wantEntriesInStatus(c.wantEntries(remaining.StaleCRL, "node5")...)
		c.changeMaster()
		c.wantEntries(remaining.StaleCRL, "node5")

		server.Start()
		c.Pass(10 * time.Second)
		c.wantEntries(remaining.StaleCRL)
	})
}

func TestRemovalNamesHeldSecrets(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 7, Options{}, func(t *testing.T, c *Cluster) {
		candidate, plain, running, down, offline := c.other(), c.Node(4), c.Node(5), c.Node(6), c.Node(7)
		for _, n := range []*Node{candidate, running, down, offline} {
			c.change(state.KindNodeChange, state.NodeChange{Node: n.ID, AddTags: []string{"app"}})
		}
		c.setSecret("first")
		c.putGrantsText("[grant.token]\nto = ['tag:app']\nsecret = 'token'\n")
		c.Pass(5 * time.Second)
		c.Must(Offline(offline, true))

		wantLines := func(j *state.Job, n *Node, want ...string) {
			t.Helper()
			list, _ := j.ListFindings()
			var got []string
			for _, f := range list.SelectCode("secrets-known") {
				got = append(got, finding.Reader{}.FormatLines(f)...)
			}
			if !slices.EqualFunc(got, want, strings.Contains) || list.LeavesOpen() {
				t.Errorf("removal of %s: got %q in %+v, want %q and nothing open", n.Short(), got, list, want)
			}
		}

		wantLines(c.Must(Remove(plain)), plain)
		down.Stop()
		for _, n := range []*Node{down, running, offline} {
			var dryRun int64
			c.must(c.callMaster(http.MethodDelete, "/2/nodes/"+string(n.Name)+"?dry-run=1", nil, &dryRun))
			line := "WARNING: " + string(n.Name) + ": knows the secret token;"
			wantLines(c.Job(dryRun), n, line)
			wantLines(c.Must(Remove(n)), n, line)
		}
		c.wantEntries(remaining.KnownSecret, "the removed node", "the removed node", "the removed node")

		wantLines(c.Must(Remove(candidate)), candidate, "a former master candidate knows", "Unless you trust", "secret set")
	})
}
