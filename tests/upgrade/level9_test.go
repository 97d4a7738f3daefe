package upgrade

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/tools/cli"
)

// level9Records are like level8Records. TestLevel9Vector in masterd/state has those that need a wrong
// clock, a restore or Ganeti.
var level9Records = []recordKind{{"recovery_recipients.keys", "person"}, {"revocations.grants", "keep"}}

const (
	sshdSettingsFile = "var/lib/rolekey/node/sshd-settings.json"
	lastBackupFile   = "var/lib/rolekey/masterd/last-backup.json"
)

// TestUpgradeWithLevel9: the records of level 9, sshd's settings and the note of the last backup, all
// stored by a release, are whole after the upgrade, and the new release continues with them.
func TestUpgradeWithLevel9(t *testing.T) {
	c := up(t, findPrevious(), 4)
	c.storeLevel9()
	stored, settings := c.readState("old.backup"), c.read("node2", sshdSettingsFile)
	c.check(lacks(settings, `"format":`, "authorized_keys"))
	var backup struct{ Time time.Time }
	c.decode(c.read(c.master(), lastBackupFile), &backup)

	c.installAll(c.newBin, "node4", "node3", "node2", "node1")
	c.levelIs(cluster.FeatureLevel)
	c.wantCleanVerify()
	status := c.runOnMaster(cli.ExitPending, "gnt-cluster", "status", "--json") // the revoked certificate has not expired
	c.check(lacks(status, `"time": "`+backup.Time.UTC().Format("2006-01-02T15:04:05"), `"person": "bob"`))
	if now := c.read("node2", sshdSettingsFile); !c.keepsMembers(now, settings) {
		c.t.Errorf("sshd's settings are\n%s\nand were\n%s", now, settings)
	}
	kept := c.readState("new.backup")
	c.compareRecords(level9Records, stored, kept)
	var before, after struct {
		Cluster struct {
			FirstLevel int `json:"first_level"`
		}
		Running struct{ Total time.Duration }
	}
	c.check(errors.Join(json.Unmarshal(stored, &before), json.Unmarshal(kept, &after)))
	if after.Cluster.FirstLevel != levels[c.from.Version] || before.Running.Total == 0 || after.Running.Total <= before.Running.Total {
		c.t.Errorf("%+v became %+v; want the same first level, and more running time", before, after)
	}
}

// storeLevel9 makes the level9Records.
func (c *lab) storeLevel9() {
	c.t.Helper()
	recipient := c.person.identity.Recipient().String()
	c.wants("gnt-cluster", "admin", "add", "bob", "--recipient", recipient)
	c.wants("gnt-cluster", "recovery-key", "new", "--yes-do-it", "--recovery-recipient", recipient)
	c.wants("gnt-node", "add-tags", "node4", "db")
	const tagged = "[authority.services]\n[grant.db]\nto = ['tag:db']\ncertificate = 'services'\n"
	c.wants("gnt-cluster", "grants", "apply", c.file("level9.toml", []byte(tagged)))
	c.await("the certificate", func() error { return lacks(c.read("node4", "var/lib/rolekey/grants/db/cert.pem"), "CERTIFICATE") })
	c.wants("gnt-node", "remove-tags", "node4", "db")
}
