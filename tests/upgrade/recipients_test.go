package upgrade

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/recipients/keytest"
	"rolekey/tests/harness/suite"
)

// TestStoredKeyThatCrashes: release 0.2.0 stores carol's OpenPGP key, and then its masterds panic
// after each start. It also stores dave's, which nothing can be encrypted to. The upgrade alone
// brings the cluster back.
func TestStoredKeyThatCrashes(t *testing.T) {
	suite.Require(t, suite.Systems)
	c := up(t, listSince("0.2.0")[0], 3)
	carol := keytest.NewPGP(t, "carol", 4, time.Now().Add(-time.Hour))
	c.furnish()
	c.wants("gnt-cluster", "admin", "add", "dave", "--recipient", keytest.UselessAge, "--submit")
	_ = c.try("gnt-cluster", "admin", "add", "carol", "--recipient", c.file("carol.asc", []byte(carol.Public())), "--submit") // the panic may take the answer
	c.await("the panic", func() error { return lacks(c.readLogs(), "nil pointer dereference") })

	for _, node := range c.names() {
		c.must("stop", node)
		c.release(node, c.newBin)
	}
	panics := strings.Count(c.readLogs(), "nil pointer dereference")
	for _, node := range c.names() {
		c.must("start", node)
	}
	c.await("a master", func() error { return cmp.Or(c.unlock("node1"), c.unlock("node2"), c.unlock("node3")) })
	for _, node := range c.names() {
		c.await("carol's copy on "+node, func() error { return c.unlockAs("carol", carol, node) })
	}
	c.levelIs(cluster.FeatureLevel)
	c.await("a backup", func() error {
		out, err := c.onMaster("gnt-cluster", "backup", c.file("backup", nil))
		return cmp.Or(err, lacks(out, "Encrypted to carol"), lacks(out, "Not encrypted to dave"))
	})
	c.await("verify names dave", func() error {
		out, _ := c.onMaster("gnt-cluster", "verify")
		return lacks(out, "dave: The recipient key cannot be used")
	})
	c.wants("gnt-cluster", "admin", "remove", "carol")
	c.wants("gnt-cluster", "admin", "remove", "dave")
	if now := strings.Count(c.readLogs(), "nil pointer dereference"); now != panics {
		t.Errorf("%d panics after the upgrade", now-panics)
	}
}

// readLogs returns what the masterds of all nodes have logged.
func (c *lab) readLogs() (text string) {
	for _, node := range c.names() {
		text += c.read(node, masterdLog)
	}
	return text
}

// unlockAs gives a node the lock key that a person decrypts with an OpenPGP key.
func (c *lab) unlockAs(name string, key *keytest.PGP, node string) error {
	sealed, err := c.on(node, "gnt-cluster", "unlock", "--sealed", name)
	if err == nil {
		_, err = c.pipe(string(key.Decrypt([]byte(sealed))), node, "gnt-cluster", "unlock", "-")
	}
	return err
}
