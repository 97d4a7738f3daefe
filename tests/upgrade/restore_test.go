package upgrade

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/tests/harness/suite"
	"rolekey/tools/cli"
)

// TestSurvivorFollowsOldBackup restores the backup of a release after an upgrade, a removal and a new CA.
// The survivor follows, and the feature level is not above the one that the cluster had.
func TestSurvivorFollowsOldBackup(t *testing.T) {
	suite.Require(t, suite.Systems)
	for _, from := range Releases() {
		for _, held := range []bool{false, true} {
			if held && from != findPrevious() {
				continue // a cluster that is held at a lower level makes no changes
			}
			t.Run(fmt.Sprintf("%s/held=%t", from.Version, held), func(t *testing.T) {
				c := prepareLab(t, from, 4)
				c.bringUpWithRecoveryKey()
				c.restoreWithSurvivor(held)
			})
		}
	}
}

func (c *lab) restoreWithSurvivor(held bool) {
	c.settleRoles()
	digest := c.hire("alice")
	c.furnish()
	backup, key := c.backUp("old.backup"), c.file("recovery.age", []byte(c.readAll("node1", "var/lib/rolekey/recovery-*.age")))
	level := cluster.FeatureLevel
	if held {
		level = levels[c.from.Version]
		c.write("node4", holdFile, "")
	}
	c.upgradeStopped(c.names()...)
	c.levelIs(level)
	c.wants("gnt-cluster", "admin", "remove", "alice")
	c.wants("gnt-cluster", "renew-crypto", "--new-cluster-certificate", "--new-signing-keys", "--force")
	c.wantCleanVerify()
	const certificate = "var/lib/rolekey/node/ca.pem"
	lostCA := c.read("node4", certificate)

	c.loseNodes("node1", "node2", "node3")
	c.await("restore", func() error {
		_, err := c.on("node1", "gnt-cluster", "restore", backup, "--identity", c.person.identityFile, "--recovery-key", key,
			"--maps", filepath.Join(c.root("node4"), "var/lib/rolekey/map"), "--node-name", "node1.example", "--yes-do-it")
		return c.failIfRefused(err)
	})
	c.await("node4 follows", func() error { return c.fresh("node4") })
	if held {
		c.levelIs(level)
	}
	c.awaitMinLevel()
	c.checkFurniture("node4")
	if out, err := c.onMaster("gnt-cluster", "admin", "list", "--json"); err != nil || strings.Contains(out, digest) {
		c.t.Errorf("alice is back: %v\n%s", err, out)
	}
	c.runOnMaster(cli.ExitPending, "gnt-node", "remove", "node2") // node3 does not answer
	c.wants("gnt-node", "remove", "node3")
	c.await("the lost CA is retired", func() (err error) {
		if strings.Contains(c.read("node4", certificate), lostCA) {
			err = fmt.Errorf("%s of node4 has it", certificate)
		}
		return cmp.Or(err, c.fresh("node4"))
	})
}
