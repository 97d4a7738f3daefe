package upgrade

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/testing/suite"
	"rolekey/tools/cli"
)

// TestStoppedUpgrade upgrades a cluster of each release while all its daemons are stopped. The cluster
// reaches the newest level, keeps its content and takes a change. Then all nodes are lost, and the
// release's backup gives a cluster that takes a change, too.
func TestStoppedUpgrade(t *testing.T) {
	all := Releases()
	forReleases(t, all, func(t *testing.T, from Release) {
		suite.KeepInCI(t, from == all[0] || from == all[len(all)-2]) // TestRollingUpgrade has the last one
		c := up(t, from, 5)
		c.populate()
		digest, err := c.certificateOf("alice")
		c.check(err)
		backup, content := c.backUp("old.backup"), c.listContent()

		c.upgradeStopped(c.names()...)
		c.levelIs(cluster.FeatureLevel)
		c.wantContent(content)
		c.checkFurniture(c.names()...)
		c.addAndRemove("grace", c.names()...)
		c.wantCleanVerify()

		c.restore(backup, digest)
		c.addAndRemove("heidi", "node1")
	})
}

// upgradeStopped stops all nodes, and then starts the given ones with the programs of this checkout.
func (c *lab) upgradeStopped(nodes ...string) {
	c.t.Helper()
	for _, node := range c.names() {
		c.must("stop", node)
	}
	for _, node := range nodes {
		c.release(node, c.newBin)
		c.must("start", node)
	}
	c.await("unlocked candidates", func() (err error) {
		for _, node := range nodes {
			err = errors.Join(err, c.unlock(node))
		}
		return err
	})
	for _, node := range nodes {
		c.await(node+" is fresh", func() error { return c.fresh(node) })
	}
}

// awaitMinLevel waits until the cluster has a feature level at which it takes changes.
func (c *lab) awaitMinLevel() {
	c.t.Helper()
	c.await("the lowest feature level for changes", func() error {
		level, err := c.readLevel(c.master())
		if err == nil && level < cluster.MinFeatureLevel {
			return fmt.Errorf("the cluster is at feature level %d", level)
		}
		return err
	})
}

// listContent returns a line for each row of the reporters' lists, with the members that all releases
// print. It leaves out jobs that have not ended.
func (c *lab) listContent() (lines []string) {
	c.t.Helper()
	for _, command := range c.listReporters() {
		if !strings.HasSuffix(command, " list") {
			continue
		}
		var rows []reportedRow
		c.decode(c.runOnMaster(cli.ExitOK, append(strings.Fields(command), "--json")...), &rows)
		for _, r := range rows {
			if !slices.Contains([]string{"queued", "waiting", "running"}, r.Status) {
				lines = append(lines, fmt.Sprintln(command, string(r.ID), r.Name, r.Status, r.Permission, r.Candidate, r.Size, len(r.SSH)))
			}
		}
	}
	return lines
}

// wantContent checks that the cluster has all lines of an earlier listContent, and no others but jobs.
func (c *lab) wantContent(want []string) {
	c.t.Helper()
	got := slices.DeleteFunc(c.listContent(), func(line string) bool { return strings.HasPrefix(line, "gnt-job") && !slices.Contains(want, line) })
	if !slices.Equal(got, want) {
		c.t.Errorf("the cluster has\n%s\nand had\n%s", got, want)
	}
}

// addAndRemove adds a person and removes them again. The nodes must follow both changes.
func (c *lab) addAndRemove(name string, nodes ...string) {
	c.t.Helper()
	key := c.newSSHKey()
	c.commit("gnt-cluster", "admin", "add", name, "--ssh-key", c.file(name+".pub", []byte(key)))
	for _, node := range nodes {
		c.await(name+"'s key on "+node, func() error { return c.admits(node, key, true) })
	}
	c.commit("gnt-cluster", "admin", "remove", name, "--yes-do-it")
	for _, node := range nodes {
		c.await(name+"'s removal on "+node, func() error { return c.admits(node, key, false) })
	}
}

// forTooOld runs a test on clusters of four nodes, with the oldest release that has people, and with
// the newest release below cluster.MinFeatureLevel. The clusters have erin, whose SSH key the test gets.
func forTooOld(t *testing.T, test func(c *lab, erin string)) {
	t.Helper()
	suite.Require(t, suite.Systems)
	all := Releases()
	newest := slices.IndexFunc(all, func(r Release) bool { return levels[r.Version] >= cluster.MinFeatureLevel }) - 1
	forReleases(t, []Release{all[1], all[newest]}, func(t *testing.T, from Release) {
		c := up(t, from, 4)
		c.settleRoles()
		c.addPeople("alice", "frank")
		erin := c.newSSHKey()
		c.wants("gnt-cluster", "admin", "add", "erin", "--ssh-key", c.file("erin.pub", []byte(erin)))
		test(c, erin)
	})
}

// TestForgottenHold: a hold keeps the cluster below the level for changes. It locks nobody out, and a
// refused removal names the file and noded deny. The removal of the file is enough to continue.
func TestForgottenHold(t *testing.T) {
	forTooOld(t, func(c *lab, erin string) {
		c.write("node4", holdFile, "")
		if c.hasScopes() { // older nodes do not report the file
			c.shows("gnt-cluster info", "feature level held by:\n    - node4.example")
		}
		c.upgradeStopped(c.names()...)

		c.await("a refusal that names the hold", func() error {
			out, err := c.onMaster("gnt-cluster", "admin", "remove", "erin")
			if committed(err) == nil {
				c.t.Fatalf("the removal is not refused:\n%s", out)
			}
			return lacks(out, holdFile, "node4.example", "noded deny")
		})
		c.check(lacks(c.runOnMaster(cli.ExitFailed, "gnt-cluster", "status"), holdFile, "node4.example"))
		c.levelIs(levels[c.from.Version])
		for _, node := range c.names() {
			c.check(c.admits(node, erin, true))
		}
		c.runOn("node4", cli.ExitOK, "noded", "deny", "erin")
		c.check(c.admits("node4", erin, false))

		c.endHold("node4")
		c.wants("gnt-cluster", "admin", "remove", "erin")
		c.check(c.admits("node1", erin, false))
	})
}

// TestNodeMissesUpgrade: a node that stays down does not keep the cluster from taking changes. When it
// returns with its old release, it follows the maps, but is reported as too old and confirms nothing.
func TestNodeMissesUpgrade(t *testing.T) {
	for role, node := range map[string]string{"voter": "node3", "regular": "node4"} {
		t.Run(role, func(t *testing.T) { forTooOld(t, func(c *lab, erin string) { c.missUpgrade(node, erin) }) })
	}
}

func (c *lab) missUpgrade(node, erin string) {
	c.t.Helper()
	c.upgradeStopped(slices.DeleteFunc(c.names(), func(n string) bool { return n == node })...)
	c.levelIs(cluster.MinFeatureLevel)
	c.check(lacks(c.runOnMaster(cli.ExitPending, "gnt-cluster", "admin", "remove", "erin"), node+".example"))

	_ = c.cluster("start", node) // a voter's masterd may end before it is ready
	c.await("erin's removal on "+node, func() error { return c.admits(node, erin, false) })
	c.await("the status names the old release", func() error {
		out, _ := c.onMaster("gnt-cluster", "status")
		return lacks(out, node+".example", "too old")
	})
	for command, exit := range map[string]int{
		"gnt-cluster admin remove frank": cli.ExitPending,
		"gnt-cluster remaining":          cli.ExitPending,
		"gnt-cluster verify":             cli.ExitFailed,
	} {
		if err := lacks(c.runOnMaster(exit, strings.Fields(command)...), node+".example", "too old"); err != nil {
			c.t.Errorf("%s: %v", command, err)
		}
	}
	c.levelIs(cluster.MinFeatureLevel)

	c.install(node, c.newBin)
	c.levelIs(cluster.FeatureLevel)
	c.shows("gnt-cluster remaining")
	c.wantCleanVerify()
}
