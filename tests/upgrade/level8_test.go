package upgrade

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/tools/cli"
)

const deniedFile = "var/lib/rolekey/node/denied.json"

// level8Grants has the settings that need level 8. No node has the tag web, so no service must listen.
const level8Grants = `
[authority.services]
[authority.partners]
[grant.db]
to = ['all']
certificate = 'services'
also_trust = 'partners'
use = ['server']
[grant.web]
to = ['tag:web']
certificate = 'partners'
use = ['server']
reload = 'nginx.service'
check = 'localhost:443'
[grant.token]
to = ['all']
secret = 'token'
`

// recordKind is the records at a place in the state that have a member.
type recordKind struct{ path, member string }

// level8Records are the places in the state at which storeLevel8 leaves records, each with a member
// that level 8 has added. TestLevel8Vector in masterd/state has those that need a person's session,
// systemd or a recovery.
var level8Records = []recordKind{
	{"jobs", "findings_final"},
	{"revocations.narrowed", "keys"},
	{"revocations.machines", "ends"},
	{"grants.config.grants", "also_trust"},
	{"grants.config.grants", "check"},
	{"grants.renewals", "number"},
	{"grants.values", "exposed"},
}

// TestUpgradeWithLevel8: the records of level 8 and a denial, all stored by a release, are whole after
// the upgrade, and the new release continues with them.
func TestUpgradeWithLevel8(t *testing.T) {
	c := up(t, findPrevious(), 4)
	erin := c.storeLevel8()
	stored, denied := c.readState("old.backup"), c.read("node2", deniedFile)
	c.check(lacks(strings.ReplaceAll(denied, " ", ""), `"format":1,`, "erin"))
	c.check(lacks(strings.Join(c.selectRecords(stored, "jobs", "findings_final"), ""), `"secrets-known"`))

	c.installAll(c.newBin, "node3", "node2", "node1")
	c.levelIs(cluster.FeatureLevel)
	c.compareRecords(level8Records, stored, c.readState("new.backup"))
	if now := c.read("node2", deniedFile); now != denied {
		c.t.Errorf("the denials are\n%s\nand were\n%s", now, denied)
	}
	c.check(cmp.Or(c.admits("node1", erin, true), c.admits("node2", erin, false)))
	c.check(lacks(c.runOnMaster(cli.ExitOK, "gnt-cluster", "remaining", "--json"), `"removed-machine"`, `"frank"`, `"known-secret"`))

	c.wants("gnt-cluster", "grants", "renew", "db")
	if got := c.selectRecords(c.readState("renewed.backup"), "grants.renewals", "number"); !slices.Equal(got, []string{`{"grant":"db","number":2}`}) {
		c.t.Errorf("after the second renewal, the records are %s", got)
	}
}

// storeLevel8 makes the level8Records, for which it removes node4. It returns the SSH key of erin,
// whom node2 denies.
func (c *lab) storeLevel8() (erin string) {
	c.t.Helper()
	for _, node := range []string{"node2", "node3", "node4"} {
		c.wants("gnt-node", "modify", "-C", "yes", node)
	}
	c.addPeople("alice", "frank")
	erin = c.newSSHKey()
	c.wants("gnt-cluster", "admin", "add", "erin", "--ssh-key", c.file("erin.pub", []byte(erin)), "--until", "1h")
	c.runOn("node2", cli.ExitOK, "noded", "deny", "erin")
	c.store("secret", "token", "s3cret")
	c.wants("gnt-cluster", "grants", "apply", c.file("level8.toml", []byte(level8Grants)))
	c.wants("gnt-cluster", "grants", "renew", "db")
	c.wants("gnt-cluster", "admin", "modify", "erin", "--from", "192.0.2.0/24")
	c.wants("gnt-node", "modify", "-C", "no", "node4") // it knows the secret
	c.must("stop", "node4")
	c.wants("gnt-node", "modify", "-O", "yes", "node4")
	c.wants("gnt-node", "remove", "node4")
	c.wants("gnt-cluster", "admin", "remove", "frank") // node4 keeps his key
	return erin
}

// readState writes a backup, and returns the state in it. It does not use the types of this checkout,
// which would lose the same members before and after an upgrade.
func (c *lab) readState(name string) json.RawMessage {
	c.t.Helper()
	rest := c.openBackup(c.backUp(name))[len("RKBACKUP\x00\x01"):]
	for range 2 { // the header and the maps, each after its length
		rest = rest[4+binary.BigEndian.Uint32(rest):]
	}
	var snapshot struct{ State json.RawMessage }
	c.check(json.Unmarshal(rest[4+1:], &snapshot)) // after the length and the format
	return snapshot.State
}

// selectRecords returns the elements of the list or object at a path that have a member, at any depth.
func (c *lab) selectRecords(state json.RawMessage, path, member string) (records []string) {
	c.t.Helper()
	for name := range strings.SplitSeq(path, ".") {
		var object map[string]json.RawMessage
		c.check(json.Unmarshal(state, &object))
		if state = object[name]; state == nil {
			return nil
		}
	}
	var list []json.RawMessage
	if json.Unmarshal(state, &list) != nil {
		var object map[string]json.RawMessage
		c.check(json.Unmarshal(state, &object))
		list = slices.Collect(maps.Values(object))
	}
	for _, record := range list {
		if strings.Contains(string(record), `"`+member+`":`) {
			records = append(records, string(record))
		}
	}
	return records
}

// compareRecords checks that a state has each kind of record, and that a later state has kept them all.
func (c *lab) compareRecords(kinds []recordKind, before, after json.RawMessage) {
	c.t.Helper()
	for _, kind := range kinds {
		stored, kept := c.selectRecords(before, kind.path, kind.member), c.selectRecords(after, kind.path, kind.member)
		if len(stored) == 0 {
			c.t.Errorf("the release has stored no %s in %s", kind.member, kind.path)
		}
		for _, record := range stored {
			if !slices.ContainsFunc(kept, func(now string) bool { return c.keepsMembers(now, record) }) {
				c.t.Errorf("%s had\n%s\nand has\n%s", kind.path, record, strings.Join(kept, "\n"))
			}
		}
	}
}

// keepsMembers reports whether a record has all its former members unchanged. A higher level may add some.
func (c *lab) keepsMembers(record, former string) bool {
	c.t.Helper()
	var have, want map[string]json.RawMessage
	c.decode(record, &have)
	c.decode(former, &want)
	for name, value := range want {
		if !slices.Equal(have[name], value) {
			return false
		}
	}
	return true
}
