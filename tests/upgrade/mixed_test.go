package upgrade

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/tests/harness/suite"
	"rolekey/tools/cli"
)

// TestRemovalBetweenReleases: no mixture of commands, master and node of this checkout and the previous
// release reports a false success or a false alarm.
func TestRemovalBetweenReleases(t *testing.T) {
	suite.Require(t, suite.Systems)
	c := up(t, findPrevious(), 2)
	c.wants("gnt-cluster", "modify", "--candidate-pool-size", "1")
	c.wants("gnt-node", "modify", "--master-candidate=no", "node2") // so node1 is a majority
	c.addPeople("alice")

	c.install("node2", c.newBin)
	c.checkRemovals("old-master", c.oldBin)
	c.checkRemovals("new-commands", c.newBin)

	c.install("node2", c.oldBin)
	c.install("node1", c.newBin)
	c.checkRemovals("old-node", c.newBin)

	c.install("node2", c.newBin)
	c.levelIs(cluster.FeatureLevel)
	c.checkRemovals("old-commands", c.oldBin)
}

func (c *lab) addPeople(names ...string) {
	c.t.Helper()
	for _, name := range names {
		c.runOnMaster(cli.ExitOK, "gnt-cluster", "admin", "add", name, "--ssh-key", c.file(name+".pub", []byte(c.newSSHKey())))
	}
}

// checkRemovals removes a person with the commands in bin while node2 is healthy, while it cannot
// write its key file, and while it is dead.
func (c *lab) checkRemovals(mixture, bin string) {
	c.t.Helper()
	c.release("node1", bin) // its daemons keep running
	healthy, unwritable, dead := mixture+"-healthy", mixture+"-unwritable", mixture+"-dead"
	c.addPeople(healthy, unwritable, dead)
	c.runOn("node1", cli.ExitOK, "gnt-cluster", "admin", "remove", healthy)

	folder := filepath.Dir(filepath.Join(c.root("node2"), authorizedKeys))
	c.must("stop", "node2")
	c.checkOpenRemoval(dead)
	c.check(cmp.Or(os.Rename(folder, folder+".real"), os.Symlink(filepath.Base(folder)+".real", folder))) // noded writes through no link
	c.must("start", "node2")
	c.await("node2 is fresh", func() error { return c.fresh("node2") })
	c.checkOpenRemoval(unwritable)

	c.must("stop", "node2")
	c.check(cmp.Or(os.Remove(folder), os.Rename(folder+".real", folder)))
	c.must("start", "node2")
	c.await("node2 is fresh", func() error { return c.fresh("node2") })
	c.shows("gnt-cluster remaining") // a node can have the map before the master has its confirmation
}

// checkOpenRemoval removes a person. The command and verify must both name node2.
func (c *lab) checkOpenRemoval(name string) {
	c.t.Helper()
	type row struct{ Name, Node string }
	var removal struct{ Unreachable, Remaining []row }
	out, node2 := c.runOn("node1", cli.ExitPending, "gnt-cluster", "admin", "remove", name, "--json"), row{Node: "node2.example"}
	if c.decode(out, &removal); !slices.Equal(removal.Unreachable, []row{node2}) || !slices.Contains(removal.Remaining, node2) {
		c.t.Errorf("the removal of %s does not name node2 as unconfirmed and open:\n%s", name, out)
	}
	var report struct {
		OK     bool
		Errors []row
	}
	out = c.runOn("node1", cli.ExitFailed, "gnt-cluster", "verify", "--json")
	if c.decode(out, &report); report.OK || !slices.Contains(report.Errors, row{Name: node2.Node}) {
		c.t.Errorf("after the removal of %s, verify has no error about node2:\n%s", name, out)
	}
}
