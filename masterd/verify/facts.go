package verify

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/finding/fault"
	"rolekey/internal/task"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// checkFacts checks what the nodes say about their files and their environment. Nodes of an
// earlier release do not support this.
func (c *check) checkFacts() {
	found := c.facts
	c.forEachAnswer(func(n *state.Node, a rpc.NodeState) {
		c.checkReachOfAccount(n, a.Readiness.GetAccountOrRoot())
		f, ok := found[n.UUID]
		if !ok {
			return
		}

		c.reportStartFiles(n)
		c.reportModes(n, f)
		if len(f.Unsaved) > 0 { // all of them have the same cause, the disk
			c.reportNode(n, CodeNodeMap, "uses its candidate map but cannot save it: %s: after a restart it would use an older one", f.Unsaved[0]).
				setCondition(health.CannotStore).
				setCause("cannot save the candidate map, and would use an older one after a restart", f.Unsaved[0]).
				setRemedy(RepairNone, diskRemedy, n.Name)
		}

		for _, d := range f.Derived {
			if c.keyless[n.UUID] {
				break // ssh's configuration names its key
			}
			c.reportNode(n, CodeNodeSSH, "%s", d).
				groupUnder("files for ssh differ from the roster").setRemedies(RepairNode, repairRemedy)
		}

		for _, p := range f.Plain {
			if len(f.Derived) == 0 && !c.keyless[n.UUID] { // otherwise the missing key is the reason
				c.addFinding("WARNING", CodeNodeSSH, "node", string(n.Name), p).
					groupUnder("plain ssh to other nodes may fail").
					setRemedies(RepairNone,
						giveAdvice("correct ssh's configuration on the node; the cluster's own commands ssh, command and copyfile are not affected"))
			}
		}

		for _, k := range f.Shut {
			f := c.reportNode(n, CodeNodeSSH, "does not accept the SSH key of %s from %s: %s", c.nameNode(k.Node), k.Address, k.Why).
				groupUnder("a line in authorized_keys refuses a master candidate")
			f.setRemedies(RepairNode, repairRemedy)
			c.noteCause(f, fault.LoginRefused, n.UUID, k.Node)
		}

		c.reportMachine(n, a, f)
		c.reportKeyCopies(n, f)
		if len(f.Unsearched) > 0 {
			c.reportNodeNotice(n, "has too many files to search all of them for private keys", strings.Join(f.Unsearched, ", "))
		}
	})

	c.checkGossip(found)
	c.compareFiles(found)
}

func (c *check) reportModes(n *state.Node, facts rpc.NodeFacts) {
	for _, m := range facts.ListModeFaults() {
		f := c.reportNode(n, CodeNodeFileCheck, "%s", m.Text)
		if m.Code == fault.SymbolicLink { // noded does not follow links
			f.groupUnder("files are replaced by links").setRemedy(RepairNone, "replace the link by the file itself, with owner root and mode 0600")
		} else {
			f.groupUnder("files have a wrong mode or owner").setRemedies(RepairNode, repairRemedy)
		}
	}
}

// diskRemedy is the advice for a node that cannot save its map.
const diskRemedy = "on %s: free space for /var/lib/rolekey, or mount its disk writable (see df, dmesg); the node then continues automatically"

// Nodes write derived files soon after they enforce a map, and gossip hears of a node that
// has just started a moment later. So what differs is looked at again.
const (
	factsTries = 7
	factsPause = 300 * time.Millisecond
)

// awaitFacts repeats the question until the files of all nodes are equal and gossip
// reaches them all, or until it is clear that this does not happen.
func (c *check) awaitFacts(ctx context.Context) map[cluster.NodeID]rpc.NodeFacts {
	for try := 1; ; try++ {
		found, failed := c.askFacts(ctx)
		if try == factsTries || (haveSameFiles(found) && c.isGossipComplete(found) &&
			!slices.ContainsFunc(slices.Collect(maps.Values(found)), hasDerivedProblem)) {
			c.reportFactsErrors(failed)
			return found
		}
		if task.Pause(ctx, factsPause) != nil {
			return found
		}
	}
}

// hasDerivedProblem reports whether a file for ssh differs from the roster. noded may be
// about to repair it.
func hasDerivedProblem(f rpc.NodeFacts) bool { return len(f.Derived) > 0 }

// isGossipComplete reports whether gossip on each node reaches all that answered.
func (c *check) isGossipComplete(found map[cluster.NodeID]rpc.NodeFacts) bool {
	at := make(map[cluster.NodeID]int, len(found))
	for id := range found {
		at[id] = len(at)
	}
	for _, f := range found {
		if len(c.findUnreached(f, at)) > 0 {
			return false
		}
	}
	return true
}

func haveSameFiles(found map[cluster.NodeID]rpc.NodeFacts) bool {
	var first map[string]cluster.Digest
	for _, f := range found {
		files := maps.Clone(f.Files)
		delete(files, releaseFile) // it differs for as long as an upgrade takes
		if first == nil {
			first = files
		}
		if !maps.Equal(first, files) {
			return false
		}
	}
	return true
}

func (c *check) askFacts(ctx context.Context) (map[cluster.NodeID]rpc.NodeFacts, map[cluster.NodeID]error) {
	ctx, cancel := context.WithTimeout(ctx, c.scaleTimeout())
	defer cancel()

	req := rpc.FactsRequest{Keys: []cluster.SSHKey{}, Unreached: c.listsUnreached()}
	for _, e := range c.held.Candidates {
		for _, k := range e.SSH {
			if !slices.ContainsFunc(req.Keys, k.Equal) {
				req.Keys = append(req.Keys, k)
			}
		}
	}

	found := map[cluster.NodeID]rpc.NodeFacts{}
	failed := map[cluster.NodeID]error{}
	for _, r := range task.Collect(c.listAnswering(), task.Unlimited, func(n *state.Node) (rpc.NodeFacts, error) {
		f, err := c.ask.Facts(ctx, n.UUID, req)
		f.Files = selectDerivedFiles(f) // at once, so that the excess of many nodes is not kept
		return f, err
	}) {
		if r.Err != nil {
			failed[r.Item.UUID] = r.Err
			continue
		}
		found[r.Item.UUID] = r.Value
		if r.Value.NoHooks {
			c.idle.Add(r.Item.UUID)
		}
	}
	return found, failed
}

func (c *check) reportFactsErrors(failed map[cluster.NodeID]error) {
	c.forEachAnswer(func(n *state.Node, _ rpc.NodeState) {
		switch err := failed[n.UUID]; {
		case err == nil:
		case cluster.CodeOf(err) == cluster.CodeNotFound:
			c.addFinding("WARNING", CodeNodeVersion, "node", string(n.Name), "its release cannot report its files; upgrade it")
		default:
			c.reportNode(n, CodeNodeRPC, "while asking for its files: %s", describeError(err)).
				setCause("noded does not report its files", describeError(err))
		}
	})
}

// reportKeyCopies reports private keys of root in places where only a manual copy can have put
// them.
func (c *check) reportKeyCopies(n *state.Node, f rpc.NodeFacts) {
	for _, k := range f.Copies {
		owner := "a master candidate"
		for _, e := range c.held.Candidates {
			if slices.ContainsFunc(e.SSH, k.Key.Equal) {
				owner = string(e.Name)
			}
		}
		f := c.reportNode(n, CodeNodeKey, "A copy of the private SSH key of %s (%s) is in %s: remove it, "+
			"and replace the key with 'gnt-cluster renew-crypto --new-ssh-keys'", owner, sshkeys.Fingerprint(k.Key), k.Path).
			setCause("has a copy of a candidate's private SSH key", k.Path+" is the key of "+owner)
		if slices.Contains(c.answers[n.UUID].KeyFiles, k.Path) { // noded destroys this one
			f.setRemedies(RepairKeys, repairRemedy)
			f.addManualStep(newSSHKeysRemedy, "whoever put the key there may have a copy")
			continue
		}
		f.setRemedies(RepairNone,
			runOnNode(n.Name, "shred -u %s", quoteWord(k.Path)).WithCondition("to destroy the copy"),
			newSSHKeysRemedy.WithCondition("then"))
	}
}

const kindFile finding.Kind = "file"

// compareFiles compares the files that must be equal on all nodes.
func (c *check) compareFiles(found map[cluster.NodeID]rpc.NodeFacts) {
	names := map[string]bool{}
	for _, f := range found {
		for name := range f.Files {
			names[name] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		c.compareFile(name, found)
	}
}

// listWritingReleases returns the releases that write a file. Others may not know it.
func (c *check) listWritingReleases(name string, found map[cluster.NodeID]rpc.NodeFacts) map[string]bool {
	know := map[string]bool{}
	c.forEachAnswer(func(n *state.Node, a rpc.NodeState) {
		if _, ok := found[n.UUID].Files[name]; ok {
			know[a.Software] = true
		}
	})
	return know
}

// compareFile reports a file that differs, with Ganeti's texts.
func (c *check) compareFile(name string, found map[cluster.NodeID]rpc.NodeFacts) {
	know := c.listWritingReleases(name, found)
	if name != releaseFile {
		c.compareFileOn(name, found, func(software string) bool { return know[software] })
		return
	}
	for _, release := range slices.Sorted(maps.Keys(know)) {
		c.compareFileOn(name, found, func(software string) bool { return software == release })
	}
}

// compareFileOn compares a file on the nodes that run certain releases.
func (c *check) compareFileOn(name string, found map[cluster.NodeID]rpc.NodeFacts, runs func(software string) bool) {
	var missing []string
	holders := map[cluster.Digest][]string{}
	c.forEachAnswer(func(n *state.Node, a rpc.NodeState) {
		f, ok := found[n.UUID]
		if !ok || a.Version != c.held.At() || len(f.Unsaved) > 0 || !runs(a.Software) {
			return // it has an old map or a full disk, which is already reported
		}
		if d, ok := f.Files[name]; ok {
			holders[d] = append(holders[d], string(n.Name))
		} else {
			missing = append(missing, string(n.Name))
		}
	})

	if len(missing) > 0 {
		c.reportError(CodeClusterFileCheck, "cluster", "", "File %s is missing from node(s) %s", name, joinNames(missing)).
			addSubjects(kindFile, name).setCause("missing from some nodes", joinNames(missing)).setRemedies(RepairPush, pushRemedy)
	}

	if len(holders) < 2 {
		return
	}

	variants := make([]string, 0, len(holders))
	for _, d := range slices.SortedFunc(maps.Keys(holders), func(a, b cluster.Digest) int {
		return strings.Compare(holders[a][0], holders[b][0])
	}) {
		variants = append(variants, fmt.Sprintf("variant %d on %s", len(variants)+1, joinNames(holders[d])))
	}

	c.reportError(CodeClusterFileCheck, "cluster", "", "File %s found with %d different checksums (%s)", name, len(holders), strings.Join(variants, "; ")).
		addSubjects(kindFile, name).setCause("not the same on all nodes", strings.Join(variants, "; ")).setRemedies(RepairPush, pushRemedy)
}

// reportJoinTokens reports join tokens with which machines can still join.
func (c *check) reportJoinTokens() {
	for _, r := range c.s.LiveAdmissions(c.now) {
		c.reportNotice(fmt.Sprintf("a join token for %s is valid until %s ('gnt-node tokens list').", r.Name, r.Expires.UTC().Format(time.RFC3339)))
	}
}

// checkReachOfAccount warns if the keys of nodes open a shared account, because the commands that
// log in from node to node expect root.
func (c *check) checkReachOfAccount(n *state.Node, account string) {
	nodesLogIn := c.s.Params.SSHSetup && c.s.Params.SSHReach != cluster.ReachNone
	if nodesLogIn && account != "root" {
		c.addFinding("WARNING", CodeNodeSSH, "node", string(n.Name),
			"the cluster's keys open the account "+account+", so command, copyfile and --on-master do not act as root there; "+
				"a shared account needs gnt-cluster modify --ssh-reach=none").
			groupUnder("a shared account is supported only with --ssh-reach=none").
			setRemedies(RepairNone, runInCluster("gnt-cluster modify --ssh-reach=none").WithCondition("to end SSH between the nodes"))
	}
}
