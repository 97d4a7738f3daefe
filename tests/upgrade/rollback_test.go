package upgrade

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
)

const holdFile = "etc/rolekey/hold-feature-level"

// refusedFile matches a line in which a daemon says that it cannot decode a file.
var refusedFile = regexp.MustCompile(`.*(/var/lib/rolekey/\S+: (json:|.*upgrade this node)|\.json: |damaged).*`)

// wantNoRefusedFile checks the log of a release's daemons.
func wantNoRefusedFile(t *testing.T, r Release, log string) {
	t.Helper()
	for _, line := range refusedFile.FindAllString(log, -1) {
		t.Errorf("%s refuses a file: %s", r.Version, line)
	}
}

// TestRollback: a regular node has the file from before its upgrade. The level stays when all nodes
// are upgraded, also when that node is dead and offline and the master changes. The previous release
// then takes over all that the new one has written. At last the level rises.
func TestRollback(t *testing.T) {
	from := findPrevious()
	c := up(t, from, 4)
	c.settleRoles()
	c.furnish()
	c.write("node4", holdFile, "")
	c.installAll(c.newBin, "node4", "node3", "node2", "node1")
	c.shows("gnt-cluster info", "feature level held by:\n    - node4.example")
	if c.beganBelowNewestLevel() {
		c.wantCleanVerify(fmt.Sprintf("the feature level is held at %d by /%s on node4.example", levels[from.Version], holdFile))
		c.holdWhileDead("node4")
	}
	carol := c.changeAll()
	backup := c.backUp("new.backup")

	c.installAll(c.oldBin, "node4", "node3", "node2", "node1")
	c.levelIs(levels[from.Version])
	c.shows("gnt-cluster verify")
	for _, node := range c.names() {
		wantNoRefusedFile(t, from, c.read(node, nodedLog)+c.read(node, masterdLog))
	}
	c.wants("gnt-cluster", "backup", "--verify", backup, "--identity", c.person.identityFile)
	c.checkFurniture(c.names()...)
	c.await("carol's key", func() error { return c.admits("node2", carol, true) })
	c.wants("gnt-cluster", "admin", "remove", "carol", "--yes-do-it")

	c.installAll(c.newBin, "node4", "node3", "node2", "node1")
	c.endHold("node4")
}

// endHold removes the file from a node, and waits until the level has risen.
func (c *lab) endHold(node string) {
	c.t.Helper()
	c.remove(node, holdFile)
	c.levelIs(cluster.FeatureLevel)
	c.shows("gnt-cluster info --json", `"feature_level_held_by": []`)
}

// TestHoldBeforeTheNextUpgrade: at the newest level the file changes nothing, but info and verify
// confirm it, without a restart.
func TestHoldBeforeTheNextUpgrade(t *testing.T) {
	c := up(t, Release{}, 2)
	c.write("node2", holdFile, "")
	c.shows("gnt-cluster verify", "NOTICE: /"+holdFile+" on node2.example")
	c.shows("gnt-cluster info", "feature level held by:\n    - node2.example")
	c.levelIs(cluster.FeatureLevel)
	c.remove("node2", holdFile)
	c.shows("gnt-cluster info", "feature level held by: []")
}

func (c *lab) installAll(bin string, nodes ...string) {
	c.t.Helper()
	for _, node := range nodes {
		c.install(node, bin)
	}
}

// holdWhileDead checks that a new master knows of the hold of a node that it has never heard.
func (c *lab) holdWhileDead(node string) {
	c.t.Helper()
	c.must("stop", node)
	c.wants("gnt-node", "modify", "-O", "yes", node)
	c.failOverAndHold(node)
	c.shows("gnt-cluster verify --json", "gnt-node remove-tags "+node)
	c.must("start", node)
	c.wants("gnt-node", "modify", "-O", "no", node)
}

// failOverAndHold makes another node the master, and waits until it has decided that holder keeps
// the level from rising.
func (c *lab) failOverAndHold(holder string) {
	c.t.Helper()
	c.wants("gnt-cluster", "info")
	next := slices.DeleteFunc([]string{"node1", "node2"}, func(n string) bool { return n == c.master() })[0]
	before := len(c.read(next, masterdLog))
	c.failOverTo(next)
	c.await("the decision of "+next, func() error {
		for line := range strings.Lines(c.read(next, masterdLog)[before:]) {
			if lacks(line, "the feature level stays", holder) == nil {
				return nil
			}
		}
		return fmt.Errorf("its log does not say that %s holds the level", holder)
	})
	c.levelIs(levels[c.from.Version])
}

// failOverTo makes a node the master, unless it is.
func (c *lab) failOverTo(next string) {
	c.t.Helper()
	c.await("a failover to "+next, func() error {
		if c.master() == next {
			return nil
		}
		return c.failIfRefused(c.try("gnt-cluster", "master-failover", "--to", next))
	})
}

// changeAll has the new release write each kind of state that the cluster has. It returns the SSH
// key of the person that it adds.
func (c *lab) changeAll() (carol string) {
	c.t.Helper()
	c.hire("alice")
	c.wants("gnt-node", "add", "spare.example")
	c.wants("gnt-node", "modify", "-C", "yes", "node4")
	c.wants("gnt-node", "modify", "-C", "no", "node4")
	c.wants("gnt-cluster", "renew-crypto", "--new-node-certificates", "--new-ssh-keys", "--force")
	carol = c.newSSHKey()
	key := c.file("carol.pub", []byte(carol+" carol@desk\n"))
	c.wants("gnt-cluster", "admin", "add", "carol", "--ssh-key", key, "--until", "30d")
	c.wants("gnt-cluster", "admin", "add", "dave", "--ssh-key", c.file("dave.pub", []byte(c.newSSHKey())))
	c.wants("gnt-cluster", "admin", "remove", "dave", "--yes-do-it") // changes the lock key
	c.store("secret", "token", "another s3cret")
	c.store("file", "motd", "you are welcome\n")
	c.wants("gnt-cluster", "grants", "apply", c.file("more.toml", []byte(allGrants+"[grant.web]\nto = ['all']\ncertificate = 'services'\nuse = ['client']\n")))
	return carol
}
