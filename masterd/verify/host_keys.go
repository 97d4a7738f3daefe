package verify

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/finding"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// checkHostKeys checks that each node's sshd uses the host keys listed in the roster. Root's ssh client
// on every node verifies hosts against those keys.
func (c *check) checkHostKeys() {
	if !c.s.Params.SSHSetup {
		return
	}
	if c.forbidsReach() {
		c.reportHostKeyChanges()
		c.reportUnlistedClones()
		c.reportClones()
		return
	}

	for _, n := range c.s.SortedNodes() {
		if p := n.PendingHostKeys; p != nil {
			c.reportPendingHostKeys(n, p)
		}
	}

	c.forEachAnswer(func(n *state.Node, a rpc.NodeState) {
		if len(a.HostKeys) == 0 || areSameHostKeys(a.HostKeys, n.HostKeys) {
			return
		}
		if p := n.PendingHostKeys; p != nil && areSameHostKeys(a.HostKeys, p.Keys) {
			return // reportPendingHostKeys has already reported these keys
		}

		if k, owner := c.findClonedKey(n, a.HostKeys); owner != nil {
			f := c.reportNode(n, wire.CodeNodeSSH, "its sshd has the host key %s of node %s: "+
				"each could impersonate the other, and ssh from other nodes refuses it", sshkeys.Fingerprint(k), owner.Name).
				setCause("shares a host key with another node, so ssh refuses it", sshkeys.Fingerprint(k)+" of "+string(owner.Name))
			c.setSharedKeysRemedy(f, n, a.HostKeys)
			c.recordCause(f, fault.UnknownHostKey, n.UUID, cluster.NodeID{})
			return
		}

		f := c.reportNode(n, wire.CodeNodeSSH,
			"its sshd has the host keys %s, but the roster has %s: "+
				"noded there reports them to the master within a minute after sshd uses them; if not, "+
				"its log says why. If the machine was installed again, add it again: gnt-node add --readd %s",
			joinFingerprints(a.HostKeys), joinFingerprints(n.HostKeys), n.Name).
			setCause("sshd has other host keys than the roster; noded reports them within a minute", joinFingerprints(a.HostKeys))
		f.setRemedies(RepairNone,
			finding.RunOnNode(n.Name, c.formatSSHDRestart(n)).WithCondition("if you have changed the key files"),
			runInCluster("gnt-node add --readd %s", n.Name).WithCondition("if the machine was installed again (this revokes its present keys)"))
		c.recordCause(f, fault.UnknownHostKey, n.UUID, cluster.NodeID{})
	})

	c.reportClones()
}

func (c *check) reportPendingHostKeys(n *state.Node, p *state.PendingHostKeys) {
	defer c.beginCheck(state.CheckCluster)()

	what := "has new host keys that you must accept or reject"
	if p.Rejected {
		what = "still has host keys that were rejected"
	}
	f := c.reportNode(n, wire.CodeNodeSSH, "%s: %s, port %d, instead of %s, port %d; ssh from other nodes refuses it; "+
		"if you changed them on that machine: gnt-node accept-host-keys %s",
		what, joinFingerprints(p.Keys), p.Port, joinFingerprints(n.HostKeys), n.Ports.SSH, n.Name).
		setCause(what, fmt.Sprintf("%s, port %d", joinFingerprints(p.Keys), p.Port))
	f.setRemedies(RepairNone, health.ClassifyHostKeys(p).ListRemedies(n)...)

	c.recordCause(f, fault.UnknownHostKey, n.UUID, cluster.NodeID{})
	if p.Port != n.Ports.SSH {
		c.recordCause(f, fault.Unreachable, n.UUID, cluster.NodeID{})
	}
}

// Shell commands, suggested as remedies, that give a machine unique SSH host keys. The old keys are
// removed first, because ssh-keygen -A only creates missing keys.
//
// Ganeti shares the host keys of all types except Ed25519 among its nodes, and depends on them. On a
// machine with Ganeti those keys are therefore kept, and Rolekey is set to use only the Ed25519 key.
const (
	restartSSHD    = "{ systemctl restart ssh || systemctl restart sshd; }"
	replaceAllKeys = "rm -f /etc/ssh/ssh_host_* && ssh-keygen -A"
	replaceEd25519 = "rm -f /etc/ssh/ssh_host_ed25519_key /etc/ssh/ssh_host_ed25519_key.pub && " + makeEd25519
	makeEd25519    = "ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key"
	useEd25519     = `f=/etc/rolekey/noded.toml && { grep -qs '^\[ssh]' "$f" || printf '\n[ssh]\n' >>"$f"; } && ` +
		`sed -i --follow-symlinks -e '/^host_keys *=/d' -e '/^\[ssh]/a host_keys = ["/etc/ssh/ssh_host_ed25519_key.pub"]' "$f" && ` +
		`systemctl restart rolekey-noded`
)

// formatSSHDRestart returns the command that restarts sshd on n. Unless the node has reported the name
// of sshd's systemd unit, the command tries both usual names, ssh and sshd.
func (c *check) formatSSHDRestart(n *state.Node) string {
	if unit := c.answers[n.UUID].SSHDUnit; unit == "ssh" || unit == "sshd" {
		return "systemctl restart " + unit
	}
	return restartSSHD
}

// setSharedKeysRemedy sets the remedy for a node that shares SSH host keys with other nodes. Ganeti
// depends on some shared keys, so the remedy replaces all keys only if the node explicitly reports that
// it has no Ganeti.
func (c *check) setSharedKeysRemedy(f *Finding, n *state.Node, keys []cluster.SSHKey) {
	ed25519 := slices.DeleteFunc(slices.Clone(keys), func(k cluster.SSHKey) bool { return k.Type != ssh.KeyAlgoED25519 })
	command, thenRestart := useEd25519, " && "+c.formatSSHDRestart(n)
	switch _, owner := c.findClonedKey(n, ed25519); {
	case c.answers[n.UUID].NoGaneti:
		command = replaceAllKeys + thenRestart
	case owner != nil:
		command = replaceEd25519 + thenRestart + " && " + useEd25519
	case len(ed25519) == 0:
		command = makeEd25519 + thenRestart + " && " + useEd25519
	}
	f.setRemedies(RepairNone, finding.RunOnNode(n.Name, command).
		WithCondition("to replace the shared keys (SSH clients outside the cluster may then warn of a changed key)"))
}

// findClonedKey checks whether the roster lists any of the given keys as a host key of a node other
// than n. It returns the first such key and that other node. The node is nil if there is no such key.
func (c *check) findClonedKey(n *state.Node, keys []cluster.SSHKey) (cluster.SSHKey, *state.Node) {
	for _, o := range c.s.SortedNodes() {
		for _, k := range keys {
			if o.UUID != n.UUID && slices.ContainsFunc(o.HostKeys, k.Equal) {
				return k, o
			}
		}
	}
	return cluster.SSHKey{}, nil
}

// reportUnlistedClones warns of each node whose sshd uses another node's host key, although the roster
// does not list that key for it. It is for clusters whose nodes do not log in to each other. In other
// clusters, this is an error.
func (c *check) reportUnlistedClones() {
	c.forEachAnswer(func(n *state.Node, a rpc.NodeState) {
		unlisted := slices.DeleteFunc(slices.Clone(a.HostKeys), func(k cluster.SSHKey) bool { return slices.ContainsFunc(n.HostKeys, k.Equal) })
		if len(unlisted) == 0 {
			return
		}
		if k, owner := c.findClonedKey(n, unlisted); owner != nil {
			c.setSharedKeysRemedy(c.reportSharedHostKey(n, k, owner.Name), n, a.HostKeys)
		}
	})
}

// reportSharedHostKey warns that n has the host key k, which the node named other has, too.
func (c *check) reportSharedHostKey(n *state.Node, k cluster.SSHKey, other cluster.Name) *Finding {
	return c.addFinding("WARNING", wire.CodeNodeSSH, "node", string(n.Name),
		"has the host key "+sshkeys.Fingerprint(k)+" of node "+string(other)+
			", too: each could impersonate the other; verify -v prints the remedy").
		setCause("shares a host key with another node: each could impersonate the other", sshkeys.Fingerprint(k)+" of "+string(other))
}

// reportClones warns of nodes for which the roster lists the same host key. They can impersonate each other.
func (c *check) reportClones() {
	defer c.beginCheck(state.CheckCluster)()

	holder := map[string]cluster.Name{}
	for _, n := range c.s.SortedNodes() {
		for _, k := range n.HostKeys {
			if other, ok := holder[string(k.Blob)]; ok {
				c.setSharedKeysRemedy(c.reportSharedHostKey(n, k, other), n, n.HostKeys)
				continue
			}
			holder[string(k.Blob)] = n.Name
		}
	}
}

func areSameHostKeys(a, b []cluster.SSHKey) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(k cluster.SSHKey) bool { return !slices.ContainsFunc(b, k.Equal) })
}

func joinFingerprints(keys []cluster.SSHKey) string {
	var out []string
	for _, k := range keys {
		out = append(out, sshkeys.Fingerprint(k))
	}
	if len(out) == 0 {
		return "none"
	}
	return strings.Join(out, ", ")
}
