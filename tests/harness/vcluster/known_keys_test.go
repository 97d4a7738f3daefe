package vcluster

import (
	"strings"
	"testing"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
)

// TestKnownSecretNoticeRaisesNoAlarm: a regular node that holds a secret is set offline.
func TestKnownSecretNoticeRaisesNoAlarm(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		holder := c.Node(4)
		c.change(state.KindNodeChange, state.NodeChange{Node: holder.ID, AddTags: []string{"app"}})
		c.setSecret("first")
		c.putGrantsText("[grant.token]\nto = ['tag:app']\nsecret = 'token'\n")
		c.Pass(5 * time.Second)

		job := c.Must(Offline(holder, true))
		list, _ := job.ListFindings()
		if summary := list.SelectCode(remaining.CodeSummary); len(summary) != 1 || !strings.Contains(summary[0].Text, "it knows the secret token") {
			t.Errorf("the summary is %v", summary)
		}
		if notices := list.SelectCode("remaining-known-secret"); len(notices) != 1 || notices.FindWorst() != finding.OK || list.LeavesOpen() {
			t.Errorf("the findings are %+v, want one notice and nothing open", list)
		}

		c.changeMaster()
		c.wantEntriesInStatus(c.wantEntries(remaining.KnownSecret, string(holder.Name))...)
		if _, metrics := c.getMonitorPage(c.Master().Masterd(), "/metrics"); strings.Contains(metrics, string(remaining.KnownSecret)) {
			t.Errorf("the metrics count the notice:\n%s", metrics)
		}

		c.Must(Offline(holder, false))
		c.wantEntries(remaining.KnownSecret)
	})
}
