package upgrade

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"rolekey/cluster"
	"rolekey/tests/harness/waittest"
	"rolekey/tools/cli"
)

// levels are the newest feature levels that the releases know.
var levels = map[string]int{"0.1.0": 3, "0.2.0": 6, "0.3.0": 7, "0.4.0": 8, "0.5.0": 9, "0.6.0": 10, "0.7.0": 11, "0.8.0": 12, "0.9.0": 13, "0.10.0": 14}

// TestRollingUpgrade upgrades the nodes of a running cluster of the previous release one by one while
// roles change. Features of the new release stay off until all nodes are upgraded. If the level rises, a
// candidate that is then downgraded refuses to take part, and returns when it is upgraded again. At last
// the new release restores a backup of the old one.
func TestRollingUpgrade(t *testing.T) {
	from := findPrevious()
	c := up(t, from, 4)
	c.settleRoles()
	digest := c.hire("alice")
	c.furnish()
	if writing() {
		released(t, "json", c.printed())
		return
	}
	backup := c.backUp("old.backup")
	load := c.load("node4")
	for _, n := range []string{"node4", "node3", "node2", "node1"} {
		c.levelIs(levels[from.Version])
		c.install(n, c.newBin)
		load.awaitChanges(3)
	}
	load.stop()
	c.levelIs(cluster.FeatureLevel)
	c.checkFurniture(c.names()...)
	if c.beganBelowNewestLevel() {
		c.downgrade("node3")
	}
	c.wantCleanVerify()
	released(t, "json", c.printed())
	c.makeChanges(digest)
	c.restore(backup, digest)
}

// beganBelowNewestLevel reports whether this checkout knows a higher feature level than the
// cluster's first release.
func (c *lab) beganBelowNewestLevel() bool { return levels[c.from.Version] < cluster.FeatureLevel }

// hasScopes reports whether the cluster's first release has feature level 7.
func (c *lab) hasScopes() bool { return levels[c.from.Version] >= 7 }

// settleRoles makes the first three nodes the candidates. On a slow machine node4 was among the
// first to join.
func (c *lab) settleRoles() {
	c.t.Helper()
	for _, change := range [][]string{{"yes", "node2"}, {"yes", "node3"}, {"no", "node4"}} {
		c.wants("gnt-node", "modify", "-C", change[0], change[1])
	}
}

// makeChanges makes changes of several kinds, and checks that the metrics are complete.
func (c *lab) makeChanges(digest string) {
	c.t.Helper()
	c.wants("gnt-cluster", "modify", "--ssh-key-type", "ecdsa") // needs noded of every candidate
	c.wants("gnt-cluster", "modify", "--candidate-pool-size", "4", "--failover-by", "master")
	c.wants("gnt-cluster", "add-tags", "upgraded")
	c.keepsAdmin("alice", digest)
	c.await("the cluster's name on every node", c.settingsEverywhere)
	c.wants("gnt-cluster", "grants", "apply", c.file("grants.toml", []byte(grants)))
	c.await("all metrics that alerts and dashboard need", c.isWatched)
}

// install stops a node, as a package manager does, and starts the programs in bin.
func (c *lab) install(node, bin string) {
	c.t.Helper()
	c.must("stop", node)
	c.release(node, bin)
	c.must("start", node)
	c.await(node+" is fresh and up to date", func() error { return cmp.Or(c.unlock(node), c.fresh(node)) })
}

// downgrade starts the earlier release on a candidate although the cluster has a higher level.
// Verify must advise an upgrade and nothing else, and the other nodes must go on.
func (c *lab) downgrade(node string) {
	c.t.Helper()
	c.await(node+" has the newest level in its log", func() error { return c.levelOn(node, cluster.FeatureLevel) })
	c.must("stop", node)
	c.release(node, c.oldBin)
	_ = c.cluster("start", node) // its daemons may end before they are ready
	c.await("the old release refuses the state", func() error {
		_ = c.unlock(node) // masterd ends when it has read its log
		return lacks(c.read(node, masterdLog), "upgrade this node")
	})
	c.await("verify advises an upgrade", func() error { return c.advisesUpgrade(node) })
	for _, drained := range []string{"yes", "no"} {
		c.wants("gnt-node", "modify", "-D", drained, "node4")
	}
	c.install(node, c.newBin)
}

// committed returns nil for a change that is in force on all nodes that can follow it.
func committed(err error) error {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == cli.ExitPending {
		return nil
	}
	return err
}

// load changes the role of a node repeatedly. Some changes may fail while the master is
// being replaced, but not all.
func (c *lab) load(node string) *load {
	l := &load{c: c, end: make(chan struct{})}
	l.done.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-l.end:
				return
			case <-c.t.Context().Done():
				return
			default:
			}
			if err := committed(c.try("gnt-node", "modify", "-D", []string{"yes", "no"}[i%2], node)); err != nil {
				l.failed++
				l.last = err
				continue
			}
			l.changed.Add(1)
		}
	})
	return l
}

type load struct {
	c       *lab
	end     chan struct{}
	done    sync.WaitGroup
	changed atomic.Int64
	failed  int
	last    error
}

// awaitChanges waits for n more changes.
func (l *load) awaitChanges(n int64) {
	l.c.t.Helper()
	want := l.changed.Load() + n
	l.c.await("changes during the upgrade", waittest.Check(func() bool { return l.changed.Load() >= want }))
}

func (l *load) stop() {
	l.c.t.Helper()
	close(l.end)
	l.done.Wait()
	l.c.t.Logf("%d changes during the upgrade, %d refused or interrupted (the last one: %v)", l.changed.Load(), l.failed, l.last)
	l.c.wants("gnt-node", "modify", "-D", "no", "node4")
}

// level checks the cluster's feature level, as the master tells it.
func (c *lab) level(want int) error { return c.levelOn(c.master(), want) }

// levelOn checks the feature level in the state of a candidate.
func (c *lab) levelOn(node string, want int) error {
	level, err := c.readLevel(node)
	if err == nil && level != want {
		return fmt.Errorf("feature level %d, want %d", level, want)
	}
	return err
}

func (c *lab) readLevel(node string) (int, error) {
	out, err := c.on(node, "gnt-cluster", "info", "--json")
	if err != nil {
		return 0, err
	}
	var info struct {
		Rolekey struct {
			Level int `json:"feature_level"`
		} `json:"rolekey"`
	}
	err = json.Unmarshal([]byte(document.FindString(out)), &info)
	return info.Rolekey.Level, err
}

func (c *lab) levelIs(want int) {
	c.t.Helper()
	c.await(fmt.Sprintf("feature level %d", want), func() error { return c.level(want) })
}

// fresh reports whether the master knows that the node holds the newest map.
func (c *lab) fresh(node string) error {
	out, err := c.onMaster("gnt-cluster", "map", "--json")
	if err != nil {
		return err
	}
	var m struct {
		Hash  string `json:"hash"`
		Nodes []struct {
			Name  string `json:"name"`
			Hash  string `json:"hash"`
			Fresh bool   `json:"fresh"`
		} `json:"nodes"`
	}
	if err := json.Unmarshal([]byte(out), &m); err != nil {
		return err
	}
	for _, n := range m.Nodes {
		if strings.HasPrefix(n.Name, node+".") && n.Fresh && n.Hash == m.Hash {
			return nil
		}
	}
	return fmt.Errorf("%s does not hold the newest map, fresh", node)
}

// settingsEverywhere checks that all nodes have the cluster's name from the roster's settings.
func (c *lab) settingsEverywhere() error {
	for i := 1; i <= c.nodes; i++ {
		path := filepath.Join(c.root(fmt.Sprintf("node%d", i)), "var/lib/rolekey/ssconf_cluster_name")
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if strings.TrimSpace(string(text)) == "" {
			return fmt.Errorf("%s is empty", path)
		}
	}
	return nil
}

// await waits for something that must come.
func (c *lab) await(what string, check func() error) {
	c.t.Helper()
	waittest.Wait{Limit: limit}.Until(c.t, what, check)
}
