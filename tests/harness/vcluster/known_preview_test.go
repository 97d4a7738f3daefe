package vcluster

import (
	"fmt"
	"testing"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/tests/harness/suite"
)

// TestRenameAndReaddAnnounceKnownSecret: a grant selects a regular node by its name.
func TestRenameAndReaddAnnounceKnownSecret(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		holder := c.Node(4)
		c.setSecret("first")
		c.putGrantsText(fmt.Sprintf("[grant.token]\nto = ['node:%s']\nsecret = 'token'\n", holder.Name))
		c.Pass(5 * time.Second)

		wantNotice := func(change Change, code finding.Code) {
			t.Helper()
			change.Node = holder.ID.String()
			list, _ := c.Must(change).ListFindings()
			if notices := list.SelectCode(code); len(notices) != 1 || notices.FindWorst() != finding.OK || list.LeavesOpen() {
				t.Errorf("%s, dry run %t: the findings are %+v, want one notice %s", change.ID, change.DryRun, list, code)
			}
		}

		wantNotice(Change{ID: opcode.NodeReadd, DryRun: true}, "secrets-known")
		wantNotice(Change{ID: opcode.NodeReadd}, "secrets-known")
		wantNotice(Change{ID: opcode.NodeRename, NewName: "web.vc.test", DryRun: true}, "remaining-known-secret")
		c.wantEntries(remaining.KnownSecret)

		wantNotice(Change{ID: opcode.NodeRename, NewName: "web.vc.test"}, "remaining-known-secret")
		c.wantEntriesInStatus(c.wantEntries(remaining.KnownSecret, "web.vc.test")...)
	})
}
