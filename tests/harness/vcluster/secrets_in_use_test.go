package vcluster

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
)

// wantEntries returns the entries with a reason. There must be one for each text, with that text.
func (c *Cluster) wantEntries(reason remaining.Reason, texts ...string) remaining.List {
	c.t.Helper()
	list := slices.DeleteFunc(c.readRemaining(), func(e remaining.Entry) bool { return e.Reason != reason })
	if !slices.EqualFunc(list, texts, func(e remaining.Entry, text string) bool { return strings.Contains(e.String(), text) }) {
		c.t.Fatalf("entries with the reason %s: got %v, want %q", reason, list, texts)
	}
	return list
}

// runSecretSet sets the secret as the command does, and returns the findings of its job.
func (c *Cluster) runSecretSet(value string) finding.List {
	c.t.Helper()
	var plan wire.GrantsPlan
	c.must(c.callMaster(http.MethodPut, "/2/grants/values/secret/token", wire.GrantValuePut{Value: []byte(value)}, &plan))
	list, _ := c.Job(plan.Job).ListFindings()
	return list
}

// TestKnownSecretStaysListedUntilRestart sets a candidate offline, which blocks the restarts on the others.
func TestKnownSecretStaysListedUntilRestart(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
		suspect, others := c.other(), c.Nodes[3:]
		q := newQuorum(c, time.Second, suspect, others[0], others[1])
		c.putGrantsText("[grant.token]\nto = ['tag:etcd']\nsecret = 'token'\nrestart = 'etcd.service'\n")
		c.Pass(5 * time.Second)
		for _, n := range q.members {
			n.Systemd.Start(quorumUnit)
		}
		c.Must(Offline(suspect, true))
		known := c.wantEntries(remaining.KnownSecret, "secret set token")

		for _, value := range []string{"second", "third"} {
			c.Pass(2 * time.Second)
			found := c.runSecretSet(value)
			text := fmt.Sprint(found.SelectCode("restart-blocked"))
			if found.LeavesOpen() || !strings.Contains(text, "is offline") || !strings.Contains(text, "allow-restart "+quorumUnit) {
				t.Errorf("secret set: got %v, want a warning with the cause and the remedy", found)
			}
			c.wantEntries(remaining.KnownSecret, quorumUnit)
		}
		c.WantAgreement(agreement.Failure{Code: "service-problem", Text: quorumUnit})

		c.Pass(time.Minute)
		c.changeMaster()
		c.Pass(10 * time.Second)
		if got := c.wantEntries(remaining.KnownSecret, "allow-restart "+quorumUnit); got[0].ID != known[0].ID {
			t.Errorf("the entry's ID: got %s, want %s", got[0].ID, known[0].ID)
		}

		q.allowRestart(2)
		q.awaitRestarts(Limit, others...)
		c.wantEntries(remaining.KnownSecret)

		c.Pass(20 * time.Second)
		others[0].Systemd.Stop(quorumUnit)
		q.changeFiles("ordinary")
		q.wantBlocked(others[0], others[1])
		c.wantEntries(remaining.KnownSecret)
	})
}
