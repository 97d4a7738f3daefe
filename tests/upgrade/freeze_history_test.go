package upgrade

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/noded/system"
	"rolekey/tests/harness/waittest"
)

// This file gives a frozen cluster what only incidents and long use produce.

const (
	dormantCA = "dropped" // the service CA that the grants file has dropped
	keyUser   = "gina"    // the person whose key was used on node4 after her removal

	// snapshotEntries is how many entries raft's log must have gained before masterd takes a snapshot.
	snapshotEntries = 512

	keyLoginsFile = "var/lib/rolekey/node/key-logins.json"
	journalFile   = "journal.json"
)

// hasHistory reports whether the frozen files of r include audit logs, a dormant CA, the use of a revoked
// key, and recoveredFile.
func (r Release) hasHistory() bool { return levels[r.Version] >= 14 }

// journalctlScript stands in for journalctl on a node without systemd. It prints all of journalFile.
const journalctlScript = `#!/bin/sh
journal=${0%/bin/*}/` + journalFile + `
case "$*" in
--sync) ;;
*--follow*) exec tail -n +1 -f "$journal" ;;
*) exec cat "$journal" ;;
esac
`

// addHistory drops a CA that has issued certificates, and lets node4 report a login with a revoked key.
func (c *lab) addHistory() {
	c.t.Helper()
	const moreGrants = "[authority." + dormantCA + "]\n[grant.web]\nto = ['all']\ncertificate = '" + dormantCA + "'\nuse = ['client']\n"
	c.commit("gnt-cluster", "grants", "apply", c.file("more.toml", []byte(allGrants+moreGrants)))
	c.await("a certificate of the CA", func() error { return lacks(c.readAll("node4", "var/lib/rolekey/grants/web/cert.pem"), "CERTIFICATE") })
	c.commit("gnt-cluster", "grants", "apply", c.file("all.toml", []byte(allGrants)))

	c.giveJournal("node4")
	key := c.newSSHKey()
	c.commit("gnt-cluster", "admin", "add", keyUser, "--ssh-key", c.file(keyUser+".pub", []byte(key)))
	c.commit("gnt-cluster", "admin", "remove", keyUser)

	// The master excuses a login in the first seconds after a revocation, so the key is used until it counts.
	waittest.Wait{Limit: limit}.Until(c.t, "the use of the revoked key", func() error {
		c.logLogin("node4", key)
		out, _ := c.onMaster("gnt-cluster", "remaining", "--json") // it exits with 3
		return lacks(out, "used-after-revocation")
	})
}

// giveJournal restarts a node with journalctlScript.
func (c *lab) giveJournal(node string) {
	c.t.Helper()
	c.must("stop", node)
	for _, dir := range []string{"run/systemd/system", "bin"} {
		c.check(os.MkdirAll(filepath.Join(c.root(node), dir), 0o755))
	}
	c.write(node, journalFile, "")
	c.write(node, "bin/journalctl", journalctlScript)
	c.check(os.Chmod(filepath.Join(c.root(node), "bin/journalctl"), 0o755))
	c.logLogin(node, c.person.sshKey) // noded takes an empty journal for one that stores nothing

	c.must("start", node)
	c.await(node+" is fresh", func() error { return c.fresh(node) })
}

// logLogin adds sshd's entry about a login to root's account to the journal of giveJournal.
func (c *lab) logLogin(node, publicKey string) {
	c.t.Helper()
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(publicKey))
	c.check(err)

	entry, err := json.Marshal(map[string]string{
		"_BOOT_ID":              system.ReadBootID(),
		"_UID":                  "0",
		"_PID":                  "4194305", // higher than the ID of any process
		"_EXE":                  "/usr/sbin/sshd",
		"_TRANSPORT":            "syslog",
		"__MONOTONIC_TIMESTAMP": strconv.FormatInt(system.ReadMonotonic().Microseconds(), 10),
		"__REALTIME_TIMESTAMP":  strconv.FormatInt(time.Now().UnixMicro(), 10),
		"MESSAGE":               "Accepted publickey for root from 192.0.2.7 port 50112 ssh2: ED25519 " + ssh.FingerprintSHA256(key),
	})
	c.check(err)

	journal, err := os.OpenFile(filepath.Join(c.root(node), journalFile), os.O_WRONLY|os.O_APPEND, 0)
	c.check(err)
	_, err = journal.Write(append(entry, '\n'))
	c.check(cmp.Or(err, journal.Close()))
}

// reportHistory adds what the release says about its audit logs and remaining access to files. It then
// leaves a login of bob in the queue of node4, which the master fetches only after the next map.
func (c *lab) reportHistory(files map[string]frozenEntry) {
	c.t.Helper()
	for command, options := range map[string]string{"gnt-cluster audit": " --node node4," + c.master() + " --limit 10000", "gnt-cluster remaining": ""} {
		out, err := c.onMaster(strings.Fields(command + options + " --json")...)
		c.check(committed(err))

		var report json.RawMessage
		c.decode(out, &report)
		files[filepath.Join(frozenReports, command)] = frozenEntry{0o644, report}
	}

	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(c.person.sshKey))
	c.check(err)
	c.logLogin("node4", c.person.sshKey)
	c.await("bob's login in the queue", func() error { return lacks(c.read("node4", keyLoginsFile), ssh.FingerprintSHA256(key)) })
}

// recoverAlone starts node2 and node4 of a stopped cluster, and recovers the cluster on node2. The other
// candidates stay down, so the state keeps all that the recovery may have restored.
func (c *lab) recoverAlone() {
	c.t.Helper()
	key := c.file("recovery.age", []byte(c.readAll("node1", "var/lib/rolekey/recovery-*.age")))
	c.must("start", "node4")
	c.must("start", "node2")
	c.await("node2 is unlocked", func() error { return c.bringLockKey("node2") })

	c.await("the recovery", func() error {
		_, err := c.on("node2", "gnt-cluster", "recover", "--recovery-key", key, "--identity", c.person.identityFile, "--yes-do-it")
		return committed(err)
	})
	c.await("node4 follows", func() error { return c.fresh("node4") })
}

// provokeSnapshot makes changes until raft takes a snapshot by itself, and then one more. Raft decides
// on a snapshot every two to four minutes.
func (c *lab) provokeSnapshot() {
	c.t.Helper()
	master := c.master()
	for i := range snapshotEntries {
		_, err := c.pipe(fmt.Sprintln("version", i), master, "gnt-cluster", "file", "set", "counter")
		c.check(committed(err))
	}

	waittest.Wait{Limit: 5 * time.Minute}.Until(c.t, "raft's snapshot", func() error { return c.findSnapshot(master) })
	c.commit("gnt-cluster", "add-tags", "recovered")
}

// findSnapshot returns an error unless a node has a snapshot that covers snapshotEntries entries.
func (c *lab) findSnapshot(node string) error {
	paths, err := filepath.Glob(filepath.Join(c.root(node), "var/lib/rolekey/masterd/snapshots/*.snap"))
	for _, path := range paths {
		var term, index int
		if _, err := fmt.Sscanf(filepath.Base(path), "%d-%d", &term, &index); err == nil && index >= snapshotEntries {
			return nil
		}
	}
	return cmp.Or(err, fmt.Errorf("%s has the snapshots %q", node, paths))
}
