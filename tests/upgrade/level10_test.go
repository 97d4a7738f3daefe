package upgrade

import (
	"crypto/ed25519"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/tests/harness/waittest"
	"rolekey/tools/cli"
)

// level10Records are like level8Records.
var level10Records = []recordKind{
	{"revocations.root_keys", "files"},
	{"revocations.keys", "incarnation"},
	{"grants.values", "known_to"},
	{"grants.authorities", "last_revoked"},
}

const level10Grants = `
[authority.services]
[grant.role]
to = ['role:candidate']
certificate = 'services'
[grant.token]
to = ['role:candidate']
secret = 'token'
`

// TestUpgradeWithLevel10: what a release has stored about a demoted node is whole after the upgrade,
// and the new release recognizes that node when it is promoted again.
func TestUpgradeWithLevel10(t *testing.T) {
	c := up(t, findPrevious(), 4)
	stored := c.storeLevel10()

	c.installAll(c.newBin, "node4", "node3", "node2", "node1")
	c.levelIs(cluster.FeatureLevel)
	c.compareRecords(level10Records, stored, c.readState("new.backup"))

	c.wants("gnt-node", "modify", "-C", "yes", "node4")
	if got := c.selectRecords(c.readState("promoted.backup"), "grants.values", "exposed"); len(got) > 0 {
		c.t.Errorf("after the node's return, %d secrets are exposed, want none", len(got))
	}
}

// storeLevel10 makes the level10Records: it demotes node4, on which root has a key of its own. It returns
// the state that has them.
func (c *lab) storeLevel10() (state json.RawMessage) {
	c.t.Helper()
	c.settleRoles()

	_, key, err := ed25519.GenerateKey(nil)
	c.check(err)
	block, err := ssh.MarshalPrivateKey(key, "")
	c.check(err)
	c.write("node4", "root/.ssh/id_ed25519", string(pem.EncodeToMemory(block)))

	c.wants("gnt-node", "modify", "-C", "yes", "node4")
	c.store("secret", "token", "s3cret")
	c.wants("gnt-cluster", "grants", "apply", c.file("level10.toml", []byte(level10Grants)))
	c.runOnMaster(cli.ExitOK, "gnt-node", "modify", "-C", "no", "node4")

	backups := 0
	c.await("root's key in the state", waittest.Check(func() bool { // no command waits for it
		backups++
		state = c.readState(fmt.Sprintf("old%d.backup", backups))
		return len(c.selectRecords(state, "revocations.root_keys", "files")) > 0
	}))
	return state
}
