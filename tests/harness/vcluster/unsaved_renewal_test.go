package vcluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/masterd/opcode"
	"rolekey/tests/harness/suite"
)

// blockWrites makes all writes to one file fail, as on a disk that has room only for other files. It puts
// a folder in the place of the temporary file.
func (n *Node) blockWrites(findPath func(paths.Layout) string) (unblock func()) {
	findTemporary := func() string { // a crash moves the disk
		dir, name := filepath.Split(findPath(n.at))
		return filepath.Join(dir, "."+name+".rolekey-tmp")
	}
	n.c.must(os.MkdirAll(filepath.Join(findTemporary(), "obstacle"), 0o700))
	if atomicfile.Write(findPath(n.at), nil, atomicfile.Derived(0o600)) == nil {
		n.c.t.Fatalf("%s can still be written", findPath(n.at))
	}
	return func() { n.c.must(os.RemoveAll(findTemporary())) }
}

// TestG7RenewalUnsaved: during a renewal, the candidates can write their keys, but not one other file.
// Then all of them lose power, and with it the roster. They must still elect a master.
func TestG7RenewalUnsaved(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, row := range map[string]struct {
		change  Change
		unsaved func(paths.Layout) string
	}{
		"certificates without the map": {Change{NewCerts: true}, paths.Layout.CurrentMap},
		"authority without the map":    {Change{NewCA: true}, paths.Layout.CurrentMap},
		"authority without its file":   {Change{NewCA: true}, paths.Layout.CACert},
		"other keys without the map":   {Change{NewSigning: true, NewGossip: true, NewSSH: true}, paths.Layout.CurrentMap},
	} {
		row.change.ID = opcode.ClusterRenewCrypto
		for _, pool := range []int{1, 3} {
			t.Run(fmt.Sprint(name, "/", pool), func(t *testing.T) {
				suite.KeepInCI(t, pool == 1 || name == "authority without its file")
				Run(t, 4, Options{Pool: pool}, func(_ *testing.T, c *Cluster) {
					c.Settle()
					failPowerAfter(c.Nodes[:pool], row.unsaved, func() {
						_, err := c.SubmitTo(c.Master(), row.change)
						c.must(err)
						c.Pass(25 * time.Second)
					})
					c.Await(Limit, c.hasRosters)
					c.Must(Candidate(c.Node(4), pool == 1))
					c.Settle()
					c.Await(10*time.Minute, c.renewedAll)
					c.Await(10*time.Minute, c.oneSigningKey)
				})
			})
		}
	}
}

// TestG7OwnRenewalUnsaved: the same happens while the only voter replaces its own expired certificate.
func TestG7OwnRenewalUnsaved(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{Pool: 1}, func(_ *testing.T, c *Cluster) {
		c.off(9 * year / 2)
		startMasterd := c.Node(1).StopMasterd()
		c.Pass(time.Second) // noded removes temporary files when it starts
		failPowerAfter(c.Nodes[:1], paths.Layout.CurrentMap, func() {
			startMasterd()
			c.Pass(25 * time.Second)
		})
		c.Settle()
		c.Await(10*time.Minute, c.young)
	})
}

// failPowerAfter keeps the nodes from writing one file during an event. Then it restarts them without
// their rosters.
func failPowerAfter(nodes []*Node, unsaved func(paths.Layout) string, event func()) {
	var unblocks []func()
	for _, n := range nodes {
		unblocks = append(unblocks, n.blockWrites(unsaved))
	}
	event()
	for i, n := range nodes {
		n.Crash()
		unblocks[i]()
		n.loseRoster()
	}
	for _, n := range nodes {
		n.Start()
	}
}

// hasRosters returns nil if every node has a roster.
func (c *Cluster) hasRosters() error {
	for _, n := range c.Nodes {
		if v, err := n.View(); err != nil || len(v.Docs) == 0 {
			return errors.Join(fmt.Errorf("%s has no roster", n.Short()), err)
		}
	}
	return nil
}
