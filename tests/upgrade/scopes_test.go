package upgrade

import (
	"cmp"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"

	"golang.org/x/crypto/ssh"

	"rolekey/tools/cli"
)

const authorizedKeys = "root/.ssh/authorized_keys"

// listLevel7Commands returns a command for each feature of people and scopes that needs level 7.
func (c *lab) listLevel7Commands() []string {
	plain := c.newSSHKey()
	token, err := ssh.ParsePublicKey(ssh.Marshal(struct{ Type, Key, App string }{ssh.KeyAlgoSKED25519, strings.Repeat("k", 32), "ssh:"}))
	if err != nil {
		c.t.Fatal(err)
	}
	key, withOption := c.file("dana.pub", []byte(plain)), c.file("token.pub", append([]byte("verify-required "), ssh.MarshalAuthorizedKey(token)...))
	team := c.file("team.toml", fmt.Appendf(nil, "[admin.dana]\nssh_keys = [%q]\non = ['tag:db']\n", plain))
	return []string{
		"gnt-cluster admin add dana --on tag:db --ssh-key " + key,
		"gnt-cluster admin modify bob --on node:node4 --recipient none --yes-do-it",
		"gnt-cluster admin apply --yes-do-it " + team,
		"gnt-cluster admin add dana --ssh-key " + withOption,
		"gnt-cluster admin modify bob --add-ssh-key " + withOption,
		"gnt-cluster modify --min-rsa-bits 2048 --candidate-pool-size 4",
		"gnt-cluster modify --ssh-reach=none --candidate-pool-size 4",
		"gnt-node add db.example --tags db",
		"gnt-node add --readd node4 --tags db",
	}
}

// checkLevel7IsRefused gives these commands to the master with the programs of this checkout,
// whichever release the master runs. Each must say what it needs, and change nothing.
func (c *lab) checkLevel7IsRefused() {
	c.t.Helper()
	c.wants("gnt-cluster", "admin", "list")
	master := c.master()
	before := c.describeAccess(master)
	for _, command := range c.listLevel7Commands() {
		out, err := c.on(master, strings.Fields(c.newBin+"/"+command)...)
		if !isRefusal(err) || lacks(strings.ToLower(out), "feature level 7", "upgrade") != nil {
			c.t.Errorf("%s is not refused with the level and the remedy: %v\n%s", command, err, out)
		}
	}
	if after := c.describeAccess(master); after != before {
		c.t.Errorf("refused commands changed\n%s\ninto\n%s", before, after)
	}
}

// checkLaterPathsAreNamed: the commands that only read say that a master of the old release lacks them.
func (c *lab) checkLaterPathsAreNamed() {
	c.t.Helper()
	for _, command := range []string{"admin export", "admin list --node node4"} {
		out, err := c.onMaster(strings.Fields(c.newBin + "/gnt-cluster " + command)...)
		if !isRefusal(err) || lacks(out, "The master runs a release without admin") != nil {
			c.t.Errorf("%s: %v\n%s", command, err, out)
		}
	}
}

// describeAccess returns the people, the nodes and the parameters as text. It leaves out the map,
// which changes by itself after a candidate has started.
func (c *lab) describeAccess(master string) string {
	c.t.Helper()
	people, err1 := c.on(master, "gnt-cluster", "admin", "list", "--json")
	nodes, err2 := c.on(master, "gnt-node", "list", "-o", "name,role,tags")
	jobs, err3 := c.on(master, "gnt-job", "list", "-o", "summary")
	info, err4 := c.on(master, "gnt-cluster", "info")
	c.check(errors.Join(err1, err2, err3, err4, lacks(info, "Cluster parameters:")))
	_, params, _ := strings.Cut(info, "Cluster parameters:")
	return lockedLines.ReplaceAllString(fmt.Sprintf("%s%s%d jobs that add nodes%s", people, nodes, strings.Count(jobs, "ADD("), params), "")
}

// lockedLines change without a command: the master learns of an unlock from the node's answer to the next beacon.
var lockedLines = regexp.MustCompile(`(?m)^(\S+ is locked, .*\n|  locked master candidates:.*\n(    - .*\n)*)`)

// leaveBehind takes a node of the old release offline, so that the level can rise without it. The
// node keeps running. It returns the SSH key of erin, whom the node admits.
func (c *lab) leaveBehind(node string) (erin string) {
	c.t.Helper()
	erin = c.newSSHKey()
	c.wants("gnt-cluster", "admin", "add", "erin", "--ssh-key", c.file("erin.pub", []byte(erin)))
	c.wants("gnt-node", "modify", "-O", "yes", "--auto-promote", node)
	return erin
}

// scopeWithout gives the first scope while such a node is offline, and removes erin. Both commands
// must name the node.
func (c *lab) scopeWithout(node, erin string) (dana string) {
	c.t.Helper()
	dana = c.newSSHKey()
	out, err := c.onMaster("gnt-cluster", "admin", "add", "dana", "--ssh-key", c.file("dana.pub", []byte(dana)), "--on", "tag:db")
	c.check(cmp.Or(err, lacks(out, node+".example: this change needs map format 4", "upgrade rolekey there")))
	out, err = c.onMaster("gnt-cluster", "admin", "remove", "erin")
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != cli.ExitPending {
		c.t.Errorf("the removal must exit with %d: %v\n%s", cli.ExitPending, err, out)
	}
	c.check(cmp.Or(lacks(out, node+".example; person erin: a revoked SSH key may still work"), c.admits(node, erin, true), c.admits(node, dana, false)))
	return dana
}

// catchUp upgrades that node. It must drop erin, and admit dana only when it is in her scope.
func (c *lab) catchUp(node, erin, dana string) {
	c.t.Helper()
	c.must("stop", node)
	c.release(node, c.newBin)
	c.must("start", node)
	c.await("erin's removal on "+node, func() error { return c.admits(node, erin, false) })
	c.check(c.admits(node, dana, false))
	c.wants("gnt-node", "modify", "-O", "no", node)
	c.wants("gnt-node", "add-tags", node, "db")
	c.wants("gnt-node", "modify", "--master-capable=no", node)
	c.await("dana's key on "+node, func() error { return c.admits(node, dana, true) })
	c.check(c.admits("node1", dana, false))
	c.wantCleanVerify()
}

// admits returns an error unless root's authorized_keys on a node has the key, or lacks it.
func (c *lab) admits(node, key string, want bool) error {
	if text := c.read(node, authorizedKeys); strings.Contains(text, key) != want {
		return fmt.Errorf("%s must have the key %s: %t, but has:\n%s", node, key, want, text)
	}
	return nil
}
