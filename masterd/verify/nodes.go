package verify

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// checkMaps checks that each node enforces the newest published map, and that the map is fresh there.
func (c *check) checkMaps() {
	c.forEachAnswer(func(n *state.Node, a rpc.NodeState) {
		switch {
		case c.outdated[n.UUID]: // the node's outdated release is already reported
			return
		case a.Version != c.held.At():
			c.reportNode(n, wire.CodeNodeMap, "enforces candidate map %s instead of %s", a.Version, c.held.At()).
				setCondition(health.Behind).
				setCause("does not enforce the newest candidate map", fmt.Sprintf("%s instead of %s", a.Version, c.held.At())).
				setRemedies(RepairPush, pushRemedy)
		case a.Hash != c.held.Hash:
			c.reportOtherMap(n, "enforces another candidate map %s: hash %s instead of %s", a.Version, a.Hash.Short(), c.held.Hash.Short())
		case a.Roster != c.held.Roster:
			c.reportNode(n, wire.CodeNodeMap, "uses an older roster than map %s names", a.Version).setCondition(health.Behind).setRemedies(RepairPush, pushRemedy)
		}

		if a.LeaseSeconds != c.held.LeaseSeconds || a.Policy != c.held.Policy {
			c.reportNode(n, wire.CodeNodeMap, "has lease %d s and policy %s instead of %d s and %s",
				a.LeaseSeconds, a.Policy, c.held.LeaseSeconds, c.held.Policy).setRemedies(RepairPush, pushRemedy)
		}

		fork := a.Version == c.held.At() && a.Hash != c.held.Hash // a node with a forked map refuses the master's beacons
		if !a.Fresh && !fork && !c.isClockAhead(n) {              // checkClocks reports a clock that is ahead
			c.reportStaleMap(n)
		}

		if a.Overruled != nil {
			c.reportNode(n, wire.CodeNodeMap, "%s", a.Overruled).
				setCondition(health.Overruled).
				groupUnder("knew a newer map than the recovery").
				setRemedies(RepairNone,
					giveAdvice("repeat those removals, demotions and promotions that were right"),
					runOnNode("", "noded trust --yes HASH").WithCondition("then, on every node, with the hash that gnt-cluster map shows"))
		}
		if a.Forks > 0 {
			c.reportForkEvidence(n, fmt.Sprintf("%d signed map(s)", a.Forks))
		}
	})
}

// checkClusterCA checks that the certificate of the cluster CA can be parsed and does not expire soon.
func (c *check) checkClusterCA() {
	c.writeSection("Verifying cluster certificate files")
	cert, err := x509.ParseCertificate(c.s.CA.Cert)
	if err != nil {
		c.reportError(wire.CodeClusterCert, "cluster", "", "the CA's certificate is not readable: %v", err)
		return
	}
	c.checkExpiry(wire.CodeClusterCert, "cluster", "", "the CA's certificate", cert.NotAfter)
}

// checkNodeStatus checks the nodes' clocks and releases. In verbose mode it also writes a line for
// every node.
func (c *check) checkNodeStatus() {
	c.writeSection("Verifying node status")
	for _, n := range c.s.SortedNodes() {
		if c.opts.Verbose && n.Flags.Offline {
			c.writeSection("Skipping offline node %s", n.Name)
		}
		if n.Flags.Offline {
			continue
		}
		if c.opts.Verbose {
			c.writeSection("Verifying node %s (%s)", n.Name, formatRole(c.s.Role(n.UUID)))
		}
	}

	c.checkClocks()
	c.checkReleases()
}

// formatRole returns Ganeti's name of a role.
func formatRole(r cluster.Role) string {
	switch r {
	case cluster.RoleMaster:
		return "master"
	case cluster.RoleCandidate:
		return "master candidate"
	case cluster.RoleDrained:
		return "drained"
	default:
		return "regular"
	}
}

// checkCertificates checks that each node uses its own certificates, that they do not expire soon, and
// that the map lists each candidate's client certificate.
func (c *check) checkCertificates() {
	c.checkIssued()

	users := map[cluster.Digest]cluster.Name{}
	c.forEachAnswer(func(n *state.Node, a rpc.NodeState) {
		if !slices.Contains(n.Server, a.Server) || !slices.Contains(n.Identity, a.Identity) {
			c.reportNode(n, wire.CodeClusterCert, "uses a server or identity certificate that the roster does not list")
		}
		c.checkExpiry(wire.CodeClusterCert, "node", string(n.Name), "its server certificate", a.ServerEnds)
		c.checkExpiry(wire.CodeClusterCert, "node", string(n.Name), "its identity certificate", a.IdentityEnds)

		for _, d := range a.Client {
			if other, ok := users[d]; ok && c.held.ByClient(d) == nil {
				// Shared certificates that are in the map are left to reportForeignCertificate, which
				// can identify the owner.
				c.reportNode(n, wire.CodeClientCert, "uses the same candidate certificate as node %s", other).setCheck(state.CheckMasterd).
					setRemedies(RepairNone, runInCluster("gnt-cluster renew-crypto --new-node-certificates --node %s", other))
			}
			users[d] = n.Name
		}

		c.checkClientCertificate(n, a)
	})
}

func (c *check) checkClientCertificate(n *state.Node, a rpc.NodeState) {
	defer c.beginCheck(state.CheckMasterd)()

	entry := c.held.Candidate(n.UUID)
	foreign := false
	for _, d := range a.Client {
		owner := c.held.ByClient(d)
		if owner == nil || owner.UUID == n.UUID {
			continue
		}
		foreign = true
		c.reportForeignCertificate(n, owner, entry != nil)
	}

	isCandidate := n.Flags.MasterCandidate
	switch {
	case isCandidate && entry == nil:
		c.reportNode(n, wire.CodeClientCert, "The master candidate '%s' does not have an entry in the map of candidate certificates.", n.Name).
			setCause("is a master candidate, but not in the candidate map", "").setRemedies(RepairPush, pushRemedy)
	case !isCandidate && entry != nil:
		c.reportNode(n, wire.CodeClientCert, "Node '%s' is not a master candidate, but still listed in the map of master candidate certificates.", n.Name).
			setCause("is in the candidate map, but no master candidate", "").setRemedies(RepairPush, pushRemedy)
	case entry == nil || foreign || slices.ContainsFunc(a.Client, func(d cluster.Digest) bool { return slices.Contains(entry.Client, d) }):
	case a.MasterdLocked, c.outdated[n.UUID], len(a.Client) == 0 && c.hasFaultyMasterdFiles(n): // other checks report these problems
		c.rejectedByPeers[n.UUID] = true
	case len(a.Client) == 0 && a.MasterKeys: // the key files exist, but masterd reports no certificate
		c.rejectedByPeers[n.UUID] = true
		c.reportNode(n, wire.CodeClusterConfig, "Its master daemon does not answer noded there").
			setCondition(health.MasterdDown).
			setRemedies(RepairNone, health.AdviseMasterd(n.Name)...)
	case len(a.Client) == 0: // the node has no candidate keys at all, which checkKeys reports
	default:
		c.rejectedByPeers[n.UUID] = true
		c.setRekeyRemedy(c.reportNode(n, wire.CodeClientCert,
			"Client certificate digest of master candidate '%s' does not match its entry in the candidate map. Expected: %s",
			n.Name, entry.Client[0]).
			setCause("its candidate certificate is not the one in the candidate map", "").setCheck(state.CheckCandidate), n)
	}
}

// reportForeignCertificate reports that node n uses the certificate of another node, a candidate. Until
// the map lists a new certificate, n can impersonate that candidate. isCandidate is true if n is a
// candidate itself.
func (c *check) reportForeignCertificate(n *state.Node, owner *candmap.Candidate, isCandidate bool) {
	var f *Finding
	if isCandidate {
		c.rejectedByPeers[n.UUID] = true
		f = c.reportNode(n, wire.CodeClientCert, "Master candidate '%s' is using a certificate of another node which is master candidate %s.", n.Name, owner.Name)
		c.setRekeyRemedy(f, n)
	} else {
		f = c.reportNode(n, wire.CodeClientCert,
			"Node '%s' is not a master candidate and is incorrectly using "+
				"a certificate of another node which is master candidate %s.",
			n.Name, owner.Name)
		f.setRemedies(RepairKeys, repairRemedy)
	}

	f.setCause("uses the certificate of master candidate "+string(owner.Name), "")
	f.addManualStep(runInCluster("gnt-cluster renew-crypto --new-node-certificates --node %s", owner.Name), string(n.Name)+" has its key")
}

// checkKeys checks that only candidates have private keys, and that the nodes authorize
// exactly the keys in the map.
func (c *check) checkKeys() {
	c.forEachAnswer(func(n *state.Node, a rpc.NodeState) {
		entry := c.held.Candidate(n.UUID)
		if entry != nil { // which keys a candidate must have depends on the condition of its masterd
			defer c.beginCheck(state.CheckCandidate)()
		}

		switch {
		case entry != nil:
		case len(a.KeyFiles) > 0:
			c.reportNode(n, wire.CodeNodeKey, "Node '%s' is not a master candidate, but has these key files: %s", n.Name, strings.Join(a.KeyFiles, ", ")).
				setCause("is no master candidate, but has candidate keys", strings.Join(a.KeyFiles, ", ")).
				setRemedies(RepairKeys, repairRemedy)
		case a.MasterKeys:
			c.reportNode(n, wire.CodeNodeKey, "Node '%s' is not a master candidate, but has candidate keys", n.Name).
				setCause("is no master candidate, but has candidate keys", "").setRemedies(RepairKeys, repairRemedy)
		}

		if entry != nil && c.hasLostFolder(n) { // reportStartFiles reports the cause of the missing keys
			c.rejectedByPeers[n.UUID] = true
		} else if entry != nil && !a.MasterKeys && !a.MasterdLocked {
			c.rejectedByPeers[n.UUID] = true
			c.setRekeyRemedy(c.reportNode(n, wire.CodeNodeKey, "Master candidate '%s' has no candidate keys", n.Name).
				setCause("has no candidate keys", ""), n)
		}

		if !c.s.Params.SSHSetup || !a.SSHSetup {
			return
		}

		hasListedKey := entry != nil && a.PublicKey != nil && slices.ContainsFunc(entry.SSH, a.PublicKey.Equal)
		switch {
		case entry == nil && a.PrivateKey && len(a.KeyFiles) == 0: // a key listed in KeyFiles was reported above
			c.reportNode(n, wire.CodeNodeKey, "Node '%s' is not a master candidate, but has root's private cluster key", n.Name).
				setCause("is no master candidate, but has root's private cluster key", "").setRemedies(RepairKeys, repairRemedy)
		case entry != nil && c.isWiped(n):
			c.keyless[n.UUID] = true
		case entry != nil && !a.PrivateKey && a.MasterdLocked: // the candidate gets an SSH key once it is unlocked
			c.keyless[n.UUID] = true
		case entry != nil && !hasListedKey && rateMasterd(a).ExplainsMissingSSHKey(c.s):
			c.keyless[n.UUID] = true
		case entry != nil && !a.PrivateKey && c.ask.IsUnlocking(n.UUID):
			c.keyless[n.UUID] = true
			c.addFinding("WARNING", wire.CodeNodeKey, "node", string(n.Name), "it was unlocked a moment ago, and has no SSH key yet").
				setRemedy(RepairSSHKeys, "the master gives it one automatically within a minute")
		case entry != nil && !a.PrivateKey:
			c.keyless[n.UUID] = true
			c.reportNode(n, wire.CodeNodeKey, "Master candidate '%s' has no private cluster SSH key", n.Name).
				setCondition(health.NoSSHKey).
				setCause("has no private cluster SSH key", "").setRemedies(RepairSSHKeys, sshKeysRemedy)
		case entry != nil && a.PublicKey == nil:
			c.keyless[n.UUID] = true
			c.reportNode(n, wire.CodeNodeKey, "Master candidate '%s' has no readable private cluster SSH key", n.Name).
				setCause("has no readable private cluster SSH key", "").setRemedies(RepairSSHKeys, sshKeysRemedy)
		case entry != nil && !hasListedKey:
			f := c.reportNode(n, wire.CodeNodeSSH, "The SSH key of master candidate '%s' is not the one in the candidate map", n.Name).
				setCause("its SSH key is not the one in the candidate map", "")
			f.setRemedies(RepairSSHKeys, sshKeysRemedy)
			c.recordCause(f, fault.LoginRefused, cluster.NodeID{}, n.UUID)
		}

		c.checkAuthorizedKeys(n, a)
	})

	c.reportOutdatedSSHKeys()
}

// rateMasterd returns the condition of a candidate's masterd according to a, the answer of the
// candidate's noded. Other checks report each case of health.MasterdSilent: checkVoters a damaged or
// reverted disk, and checkClientCertificate a masterd that has key files, but shows no certificate.
func rateMasterd(a rpc.NodeState) health.Masterd {
	isStopped := a.MasterKeys && len(a.Client) == 0 && !a.MasterdLocked
	if isStopped || a.MasterdDamage != "" {
		return health.MasterdSilent
	}
	return health.MasterdWorks
}

// reportOutdatedSSHKeys warns about candidates whose SSH key does not match the cluster's settings yet.
// This happens if a candidate did not answer when keys were replaced, or if the master's own node
// cannot generate its new key.
func (c *check) reportOutdatedSSHKeys() {
	defer c.beginCheck(state.CheckCluster)()

	behind, _ := roles.SSHBehind(c.s)
	for _, id := range behind {
		if n := c.s.Node(id); n != nil {
			c.addFinding("WARNING", wire.CodeNodeSSH, "node", string(n.Name),
				"its SSH key is not of the kind in the cluster's settings; the master replaces it as soon as it can").
				setRemedies(RepairSSHKeys, sshKeysRemedy)
		}
	}
}

var sshKeysRemedy = repairRemedy.WithCondition("the master orders new keys within a minute; to do it at once")

const (
	missingKeyCause = "authorized_keys lacks keys that the map lists"
	extraKeyCause   = "authorized_keys has keys that the map does not list for the node"
)

// isUnread reports whether the node that gave the answer a has problems with authorized_keys and lists no
// keys. The file then counts as unreadable, and its problems are reported instead of every missing key.
func (c *check) isUnread(a rpc.NodeState) bool {
	return len(a.Authorized) == 0 && (!c.forbidsReach() || len(a.People) == 0) && len(a.BlockFaults) > 0
}

// checkAuthorizedKeys compares a node's authorized keys with those of the map.
func (c *check) checkAuthorizedKeys(n *state.Node, a rpc.NodeState) {
	defer c.beginCheck(state.CheckAuthorizedKeys)()

	unread := c.isUnread(a)
	var want []cluster.SSHKey
	for _, e := range c.held.Candidates {
		if c.forbidsReach() || (c.held.SSHReach == cluster.ReachMaster && e.UUID != c.held.Master) {
			continue
		}
		want = append(want, e.SSH...)
		for _, k := range e.SSH {
			if !slices.ContainsFunc(a.Authorized, k.Equal) && !unread {
				f := c.reportNode(n, wire.CodeNodeSSH,
					"A SSH key of master candidate '%s' (UUID: '%s') is not in the 'authorized_keys' file of node '%s'.",
					e.Name, e.UUID, n.Name).
					setCause(missingKeyCause, "the key of "+string(e.Name))
				f.setRemedies(RepairNode, repairRemedy)
				c.recordCause(f, fault.LoginRefused, n.UUID, e.UUID)
			}
		}
	}

	whose := "a regular node"
	if c.forbidsReach() {
		whose = "a node"
	}
	for _, k := range a.Authorized {
		if !slices.ContainsFunc(want, k.Equal) && !c.isKeyListed(n, k) {
			c.reportNode(n, wire.CodeNodeSSH, "The SSH key %s of %s is in the 'authorized_keys' file of node '%s'.", sshkeys.Fingerprint(k), whose, n.Name).
				setCause(extraKeyCause, sshkeys.Fingerprint(k)).
				setRemedies(RepairNode, repairRemedy)
		}
	}

	if !unread {
		c.checkPeopleKeys(n, a)
	}

	for _, f := range a.Foreign {
		c.reportNode(n, wire.CodeNodeSSH, "A line that Rolekey did not write contains the cluster key %s in the 'authorized_keys' file of node '%s'.", f, n.Name).
			setCause("a cluster key is in a line of authorized_keys that Rolekey did not write", f).
			setRemedies(RepairNone,
				runOnNode(n.Name, "ssh-keygen -lf ~/.ssh/authorized_keys").WithCondition("to see the fingerprint of each line"),
				giveAdvice("remove the line with that key outside of the ROLEKEY block"))
	}

	c.reportRefusedPeople(n, a, c.reportBlockProblems(n, a))
}
