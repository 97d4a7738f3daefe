package upgrade

import (
	"cmp"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli"
)

// team is what a release has made of a team file. bob is root everywhere, and dana on node4. node2
// denies erin. frank was removed.
type team struct {
	*lab
	dana, erin, frank string // SSH keys
	text              string // of the file that is in force
	stored            string // describeStored, as the release printed it
}

// TestUpgradeWithTeam: a team file, a scope, a denial and a waiting rotation of a release stay in
// force during the upgrade, after a rollback and after the level has risen. The new release then
// continues each of them, and restores the old one's backup.
func TestUpgradeWithTeam(t *testing.T) {
	c := up(t, findPrevious(), 4)
	c.settleRoles()
	digest := c.hire("alice")
	c.furnish() // autolock begins a rotation, which waits because the grant has no unit
	m := c.foundTeam()
	backup := c.backUp("old.backup")
	c.write("node4", holdFile, "")

	c.installAll(c.newBin, "node4", "node2")
	c.wants("gnt-cluster", "renew-crypto", "--new-node-certificates", "--force") // the roster changes in its pins alone
	m.checkUnchanged()
	c.installAll(c.newBin, "node3", "node1")
	m.checkUnchanged()
	c.installAll(c.oldBin, "node4", "node3", "node2", "node1")
	m.checkUnchanged()
	c.installAll(c.newBin, "node4", "node3", "node2", "node1")
	c.endHold("node4")
	m.checkUnchanged()

	m.continueTeamFile()
	m.undoDenial()
	m.endScope()
	c.finishRotation()

	c.restore(backup, digest)
	c.shows("gnt-cluster admin show dana --json", "tag:db")
	c.check(cmp.Or(c.admits("node1", m.dana, false), c.admits("node1", m.frank, false)))
}

func formatPerson(name, key string, limits ...string) string {
	return fmt.Sprintf("\n[admin.%s]\nssh_keys = [%q]\n%s\n", name, key+" "+name+"@desk", strings.Join(limits, "\n"))
}

func (c *lab) foundTeam() *team {
	c.t.Helper()
	m := &team{lab: c, dana: c.newSSHKey(), erin: c.newSSHKey(), frank: c.newSSHKey()}
	c.wants("gnt-node", "add-tags", "node4", "db")
	c.wants("gnt-node", "modify", "--master-capable=no", "node4")
	m.text = c.runOnMaster(cli.ExitOK, "gnt-cluster", "admin", "export") +
		formatPerson("dana", m.dana, "on = ['tag:db']") + formatPerson("erin", m.erin, "from = ['node:node3']", "until = 2097-03-01")
	c.wants("gnt-cluster", "admin", "apply", m.writeFile(formatPerson("frank", m.frank)))
	c.wants("gnt-cluster", "admin", "apply", m.writeFile(""))
	c.await("erin's key on node2", func() error { return c.admits("node2", m.erin, true) })
	c.runOn("node2", cli.ExitOK, "noded", "deny", "erin")
	c.check(lacks(c.read("node4", "var/lib/rolekey/map/current.json"), "map.v4+json"))
	if c.readAll("node1", "var/lib/rolekey/masterd/snapshots/*")+c.readAll("node1", "var/lib/rolekey/masterd/snapshots/*/*") == "" {
		c.t.Fatal("the release has written no snapshot")
	}
	m.stored = m.describeStored()
	m.checkUnchanged()
	return m
}

// writeFile writes the team file with more people, and returns its path.
func (m *team) writeFile(more string) string { return m.file("team.toml", []byte(m.text+more)) }

// describeStored returns the people, the denials of node2 and the rotation, in members that every
// release prints.
func (m *team) describeStored() string {
	m.t.Helper()
	rotation := m.awaitStep()
	var people struct{ Version string }
	m.decode(m.runOnMaster(cli.ExitOK, "gnt-cluster", "admin", "export", "--json"), &people)
	var node struct {
		Denied []struct {
			Name, Since string
			Keys        []string
		}
	}
	m.decode(m.runOn("node2", cli.ExitOK, "noded", "deny", "--json"), &node)
	return fmt.Sprintf("people %s, denied %v, rotation %s", people.Version, node.Denied, rotation)
}

// checkUnchanged checks what is stored, and whom each node admits.
func (m *team) checkUnchanged() {
	m.t.Helper()
	m.checkFurniture(m.names()...)
	if now := m.describeStored(); now != m.stored {
		m.t.Errorf("the cluster has\n%s\nand had\n%s", now, m.stored)
	}
	for _, node := range m.names() {
		m.check(cmp.Or(m.admits(node, m.dana, node == "node4"), m.admits(node, m.erin, node != "node2"), m.admits(node, m.frank, false)))
	}
}

// continueTeamFile: the same file changes nothing, and an old one does not bring frank back.
func (m *team) continueTeamFile() {
	m.t.Helper()
	var plan struct{ Changed bool }
	if m.decode(m.runOnMaster(cli.ExitOK, "gnt-cluster", "admin", "apply", "--json", m.writeFile("")), &plan); plan.Changed {
		m.t.Error("the same team file changes the people")
	}
	m.check(lacks(m.runOnMaster(cli.ExitFailed, "gnt-cluster", "admin", "apply", m.writeFile(formatPerson("frank", m.frank))), "--readmit frank"))
	grace := m.newSSHKey()
	m.wants("gnt-cluster", "admin", "apply", m.writeFile(formatPerson("grace", grace)))
	m.check(cmp.Or(m.admits("node2", grace, true), m.admits("node2", m.erin, false)))
}

// undoDenial gives erin her key back, with its limits.
func (m *team) undoDenial() {
	m.t.Helper()
	m.runOn("node2", cli.ExitOK, "noded", "deny", "erin", "--undo")
	m.await("erin's key on node2", func() error { return m.admits("node2", m.erin, true) })
	for line := range strings.Lines(m.read("node2", authorizedKeys)) {
		if strings.Contains(line, m.erin) {
			m.check(lacks(line, `from="`, `expiry-time="`))
		}
	}
}

// endScope takes node4 out of dana's scope. It keeps the mark, which bars it from being a candidate.
func (m *team) endScope() {
	m.t.Helper()
	m.wants("gnt-node", "remove-tags", "node4", "db")
	m.check(m.admits("node4", m.dana, false))
	m.check(lacks(m.runOnMaster(cli.ExitDeclined, "gnt-node", "modify", "--master-capable=yes", "node4"), "scope"))
}

// awaitStep waits until the rotation waits for root, and returns its phase and its beginning.
func (c *lab) awaitStep() (rotation string) {
	c.t.Helper()
	c.await("a rotation that needs a step", func() error {
		a, err := c.readAuthority()
		if err != nil || a.Rotation == nil || !a.Rotation.NeedsStep {
			return cmp.Or(err, fmt.Errorf("the rotation is %v", a.Rotation))
		}
		rotation = fmt.Sprintf("%s since %s", a.Rotation.Phase, a.Rotation.Since.UTC())
		return nil
	})
	return rotation
}

func (c *lab) readAuthority() (wire.AuthorityStatus, error) {
	out, err := c.onMaster("gnt-cluster", "grants", "status", "--json")
	var status wire.GrantsStatus
	if err := cmp.Or(err, json.Unmarshal([]byte(document.FindString(out)), &status)); err != nil || len(status.Authorities) != 1 {
		return wire.AuthorityStatus{}, cmp.Or(err, fmt.Errorf("want one authority: %s", out))
	}
	return status.Authorities[0], nil
}

// finishRotation takes both steps. All nodes must end with the root that the release has published,
// and with a certificate of it.
func (c *lab) finishRotation() {
	c.t.Helper()
	const roots, certificate = "var/lib/rolekey/grants/db/ca.pem", "var/lib/rolekey/grants/db/cert.pem"
	published, issued := c.readCertificates("node4", roots), c.readCertificates("node4", certificate)
	if len(published) != 2 {
		c.t.Fatalf("ca.pem has %d roots while the rotation waits", len(published))
	}
	next := published[0]
	if issued[0].CheckSignatureFrom(next) == nil {
		next = published[1]
	}
	for _, exit := range []int{cli.ExitPending, cli.ExitOK} {
		c.awaitStep()
		c.runOnMaster(exit, "gnt-cluster", "renew-crypto", "--new-service-authorities", "--step", "--force")
	}
	for _, node := range c.names() {
		if now := c.readCertificates(node, roots); len(now) != 1 || !now[0].Equal(next) {
			c.t.Errorf("the %d roots of %s are not the next root alone", len(now), node)
		}
		c.check(c.readCertificates(node, certificate)[0].CheckSignatureFrom(next))
	}
}

// readCertificates returns at least one certificate.
func (c *lab) readCertificates(node, path string) (all []*x509.Certificate) {
	c.t.Helper()
	for block, rest := pem.Decode([]byte(c.read(node, path))); block != nil; block, rest = pem.Decode(rest) {
		cert, err := x509.ParseCertificate(block.Bytes)
		c.check(err)
		all = append(all, cert)
	}
	if len(all) == 0 {
		c.t.Fatalf("%s on %s has no certificate", path, node)
	}
	return all
}

// runOn runs a command once, which must end with this exit code, and returns what it printed.
func (c *lab) runOn(node string, want int, args ...string) string {
	c.t.Helper()
	out, err := c.on(node, args...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == want || err == nil && want == cli.ExitOK {
		return out
	}
	c.t.Fatalf("on %s, %s must exit with %d: %v\n%s", node, strings.Join(args, " "), want, err, out)
	return ""
}

// runOnMaster is runOn for the master, when there is one.
func (c *lab) runOnMaster(want int, args ...string) string {
	c.t.Helper()
	c.wants("gnt-cluster", "queue", "info")
	return c.runOn(c.master(), want, args...)
}

// decode reads the JSON that a command printed.
func (c *lab) decode(out string, into any) {
	c.t.Helper()
	if err := json.NewDecoder(strings.NewReader(document.FindString(out))).Decode(into); err != nil {
		c.t.Fatalf("%v:\n%s", err, out)
	}
}
