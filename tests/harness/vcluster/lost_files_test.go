package vcluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/suite"
)

// wantFileFault checks that verify reports a file.
func (c *Cluster) wantFileFault(path string) {
	c.t.Helper()
	if report := (&ward{crowd: &crowd{Cluster: c}}).verifyAndForget(); !strings.Contains(report, path) {
		c.t.Errorf("verify says %q, want a fault of %s", report, path)
	}
}

func (c *Cluster) runRepairJob() {
	c.t.Helper()
	var id int64
	c.must(c.callMaster("POST", "/2/verify", wire.Verify{Repair: true}, &id))
	c.Job(id)
}

// repairFiles runs verify --repair, after which verify must be clean.
func (c *Cluster) repairFiles() {
	c.t.Helper()
	c.runRepairJob()
	c.Pass(10 * time.Second)
	c.Settle()
	(&crowd{Cluster: c}).wantCleanVerify()
}

// TestLostFoldersComeBack: the map changes between the loss of a folder and the repair.
func TestLostFoldersComeBack(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, folder := range []string{"node", "map", "map/chain", "map/roster", "map/evidence", "ssh", "grants", "masterd/snapshots"} {
		t.Run(folder, func(t *testing.T) {
			suite.KeepInCI(t, folder == "node" || folder == "map")
			o := Options{}
			if folder == "node" {
				o.Pool = 1 // on a candidate, verify's check of ssh creates this folder
			}

			Run(t, 2, o, func(_ *testing.T, c *Cluster) {
				n := c.Node(2)
				c.offer(n)
				c.must(os.RemoveAll(filepath.Join(n.at.StateDir(), folder)))
				newCrowd(c, "alice")
				c.repairFiles()

				c.CutPower(n)
				if o.Pool != 1 { // only candidates sync their roster
					_, err := candmap.ReadStoredRoster(n.at.MapDir())
					c.must(err)
				}
				n.Start()
				c.Settle()
			})
		})
	}
}

// TestJoinAfterLostFolder: a node restarts without a repair, after it has stored a term in a new node folder.
func TestJoinAfterLostFolder(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 1, Options{}, func(_ *testing.T, c *Cluster) {
		n := c.Machine()
		c.must(os.MkdirAll(n.at.NodeDir(), 0o700))
		c.must(os.WriteFile(filepath.Join(n.at.NodeDir(), "term"), []byte("9.9 9\n"), 0o600))
		c.Join(n)
		c.Settle()
	})
}

// TestLostMasterdFolder follows the remedy: a restart of masterd, and then a repair.
func TestLostMasterdFolder(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(_ *testing.T, c *Cluster) {
		n := c.other()
		c.must(os.RemoveAll(n.at.MasterdDir()))
		c.wantFileFault(n.at.MasterdDir() + " is missing")

		start := n.StopMasterd()
		c.must(os.MkdirAll(n.at.MasterdDir(), 0o700)) // systemd does this for the unit's StateDirectory
		start()
		c.Pass(5 * time.Second)
		c.repairFiles()
	})
}

func TestUnusableUnlockCopy(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(_ *testing.T, c *Cluster) {
		alice := c.Hire("alice")
		c.Lock(true)
		c.Await(Limit, c.following)
		c.Pass(time.Minute)

		n := c.other()
		locateCopy := func(n *Node) string { return filepath.Join(n.at.UnlockDir(), "alice") }
		foreign, err := os.ReadFile(locateCopy(c.Master()))
		c.must(err)

		for _, text := range [][]byte{nil, foreign} {
			c.must(os.WriteFile(locateCopy(n), text, 0o600))
			c.wantFileFault(n.at.UnlockDir())
			c.runRepairJob()
		}

		n.Reboot()
		c.Await(Limit, n.locked)
		repaired, err := os.ReadFile(locateCopy(n))
		c.must(err)
		c.must(os.WriteFile(locateCopy(n), repaired[:len(repaired)-60], 0o600))
		c.wantFileFault(n.at.UnlockDir())

		c.must(os.WriteFile(locateCopy(n), repaired, 0o600))
		c.must(n.Unlock(alice))
		c.Settle()
	})
}
