package upgrade

import (
	"cmp"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"
	"golang.org/x/crypto/ssh"
)

// person has the keys of the administrator bob.
type person struct {
	identity     *age.X25519Identity
	identityFile string
	sshKey       string // without a comment
}

func (c *lab) newPerson() *person {
	c.t.Helper()
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		c.t.Fatal(err)
	}
	return &person{identity, c.file("bob.age", []byte(identity.String()+"\n")), c.newSSHKey()}
}

func (c *lab) newSSHKey() string {
	c.t.Helper()
	public, _, err := ed25519.GenerateKey(nil)
	if err != nil {
		c.t.Fatal(err)
	}
	key, err := ssh.NewPublicKey(public)
	if err != nil {
		c.t.Fatal(err)
	}
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
}

// hasPeople reports whether the cluster's first release has people, grants and autolock.
func (c *lab) hasPeople() bool { return c.from.Version != "0.1.0" && c.from.Version != "" }

// allGrants has a grant of each kind.
const allGrants = grants + "[grant.token]\nto = ['all']\nsecret = 'token'\n[grant.motd]\nto = ['all']\nfile = 'motd'\n"

// furnish gives the cluster a person, grants and autolock, if its release has those.
func (c *lab) furnish() {
	c.t.Helper()
	if !c.hasPeople() {
		return
	}
	p := c.person
	c.wants("gnt-cluster", "admin", "add", "bob", "--ssh-key", c.file("bob.pub", []byte(p.sshKey+" bob@desk\n")), "--recipient", p.identity.Recipient().String())
	c.store("secret", "token", "s3cret")
	c.store("file", "motd", "welcome\n")
	c.wants("gnt-cluster", "grants", "apply", c.file("all.toml", []byte(allGrants)))
	c.wantPendingIf(c.hasScopes(), "gnt-cluster", "modify", "--autolock=yes", "--identity", p.identityFile) // from 0.3.0 on, a rotation waits
}

// store sets a secret or a file.
func (c *lab) store(kind, name, value string) {
	c.t.Helper()
	c.await(kind+" set", func() error {
		_, err := c.pipe(value, c.master(), "gnt-cluster", kind, "set", name)
		return err
	})
}

// checkFurniture checks that the nodes have what furnish gave them.
func (c *lab) checkFurniture(nodes ...string) {
	c.t.Helper()
	if !c.hasPeople() {
		return
	}
	c.shows("gnt-cluster info --json", `"autolock": true`)
	c.shows("gnt-cluster admin show bob --json", c.person.identity.Recipient().String())
	for _, node := range nodes {
		c.await("bob's key and the grants on "+node, func() error {
			return cmp.Or(
				lacks(c.readAll(node, "root/.ssh/authorized_keys"), c.person.sshKey),
				lacks(c.readAll(node, "var/lib/rolekey/grants/db/cert.pem"), "BEGIN CERTIFICATE"),
				lacks(c.readAll(node, "var/lib/rolekey/grants/token/*"), "s3cret"),
				lacks(c.readAll(node, "var/lib/rolekey/grants/motd/*"), "welcome\n"))
		})
	}
}

// readAll returns the contents of a node's files that match a pattern.
func (c *lab) readAll(node, pattern string) (text string) {
	root := c.root(node)
	found, _ := filepath.Glob(filepath.Join(root, pattern)) // the pattern is valid
	for _, path := range found {
		text += c.read(node, strings.TrimPrefix(path, root))
	}
	return text
}

// unlock unlocks a node, if it is a locked candidate. It fails while a candidate has no state.
func (c *lab) unlock(node string) error {
	if !c.hasPeople() {
		return nil
	}
	out, err := c.on(node, "noded", "status", "--json")
	var s struct {
		Role   string
		Locked bool `json:"masterd_locked"`
	}
	if err := cmp.Or(err, json.Unmarshal([]byte(out), &s)); err != nil {
		return err
	}
	if s.Locked {
		if err := c.bringLockKey(node); err != nil {
			return err
		}
	}
	if strings.Contains(s.Role, "master") || strings.Contains(s.Role, "candidate") {
		_, err = c.on(node, "gnt-cluster", "info")
	}
	return err
}

// bringLockKey does what bob does with a pipe.
func (c *lab) bringLockKey(node string) error {
	sealed, err := c.on(node, "gnt-cluster", "unlock", "--sealed", "bob")
	if err != nil {
		return err
	}
	opened, err := age.Decrypt(armor.NewReader(strings.NewReader(sealed)), c.person.identity)
	if err != nil {
		return fmt.Errorf("decrypt the lock key of %s: %w", node, err)
	}
	key, err := io.ReadAll(opened)
	if err == nil {
		_, err = c.pipe(string(key), node, "gnt-cluster", "unlock", "-")
	}
	return err
}

// backUp writes a backup for bob, and returns its path.
func (c *lab) backUp(name string) string {
	c.t.Helper()
	path := filepath.Join(filepath.Dir(c.dir), name)
	c.wants("gnt-cluster", "backup", path, "--recipient", c.person.identity.Recipient().String())
	return path
}

// restore loses all nodes, and restores a backup on node1. digest is that of alice's certificate
// at the time of the backup.
func (c *lab) restore(backup, digest string) {
	c.t.Helper()
	c.wants("gnt-cluster", "backup", "--verify", backup, "--identity", c.person.identityFile)
	c.loseNodes(c.names()...)
	c.await("restore", func() error {
		_, err := c.on("node1", "gnt-cluster", "restore", backup, "--identity", c.person.identityFile, "--no-recovery-key", "--node-name", "node1.example", "--yes-do-it")
		return c.failIfRefused(err)
	})
	c.awaitMinLevel()
	c.shows("gnt-cluster admin list --json", digest)
	c.shows("gnt-node list", "node2", "node3", "node4")
	c.checkFurniture("node1")
}

// loseNodes stops nodes, and starts node1, which is one of them, without its data.
func (c *lab) loseNodes(nodes ...string) {
	c.t.Helper()
	for _, node := range nodes {
		c.must("stop", node)
	}
	for _, lost := range []string{"node", "map", "ssh", "grants", "masterd"} {
		found, _ := filepath.Glob(filepath.Join(c.root("node1"), "var/lib/rolekey", lost, "*")) // the pattern is valid
		for _, path := range found {
			c.remove("node1", strings.TrimPrefix(path, c.root("node1")))
		}
	}
	c.remove("node1", "root/.ssh/authorized_keys")
	c.must("start", "node1")
}
