package upgrade

import (
	"fmt"
	"path/filepath"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/paths"
)

// TestSnapshotsBetweenReleases: a new candidate always begins with a snapshot. It gets one whether it
// or the master runs the previous release, and also after the feature level has risen.
func TestSnapshotsBetweenReleases(t *testing.T) {
	c := up(t, findPrevious(), 2)
	c.wants("gnt-cluster", "modify", "--candidate-pool-size", "1")
	c.wants("gnt-node", "modify", "--master-candidate=no", "node2") // so node1 stays the master

	c.install("node2", c.newBin)
	c.checkPromotion("old-master")

	c.install("node2", c.oldBin)
	c.install("node1", c.newBin)
	c.checkPromotion("old-candidate")

	c.install("node2", c.newBin)
	c.levelIs(cluster.FeatureLevel)
	c.checkPromotion("both-new")
}

// checkPromotion promotes node2, waits until it has stored a snapshot, and demotes it. A node stores a
// snapshot only after it has decoded and checked it.
func (c *lab) checkPromotion(mixture string) {
	c.t.Helper()
	pattern := filepath.Join(paths.Layout{Root: c.root("node2")}.SnapshotDir(), "[0-9]*.snap")
	awaitSnapshots := func(want int) {
		c.await(mixture+": the snapshots of node2", func() error {
			names, err := filepath.Glob(pattern)
			if err == nil && len(names) != want {
				err = fmt.Errorf("node2 has %d snapshots, want %d", len(names), want)
			}
			return err
		})
	}

	awaitSnapshots(0)
	c.wants("gnt-node", "modify", "--master-candidate=yes", "node2")
	awaitSnapshots(1)
	c.wants("gnt-node", "modify", "--master-candidate=no", "node2")
}
