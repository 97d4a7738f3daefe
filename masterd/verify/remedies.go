package verify

import (
	"cmp"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// Remedies that many kinds of findings share.
var (
	repairRemedy     = runInCluster("gnt-cluster verify --repair")
	pushRemedy       = runInCluster("gnt-cluster redist-conf")
	editGrantsRemedy = runInCluster("gnt-cluster grants edit")
	newSSHKeysRemedy = runInCluster("gnt-cluster renew-crypto --new-ssh-keys")
)

func runInCluster(format string, args ...any) finding.Remedy {
	return finding.RunInCluster(fmt.Sprintf(format, args...))
}

func runOnNode[T ~string](node T, format string, args ...any) finding.Remedy {
	return finding.RunOnNode(node, fmt.Sprintf(format, args...))
}

func giveAdvice(format string, args ...any) finding.Remedy {
	return finding.GiveAdvice(fmt.Sprintf(format, args...))
}

func adviseJournal[T ~string](node T, unit string) finding.Remedy {
	return runOnNode(node, "journalctl --unit=%s --lines=50", unit).WithCondition("to see why")
}

func adviseRemoval(n *state.Node) finding.Remedy {
	return runInCluster("gnt-node remove %s", n.Name).WithCondition("if it does not come back")
}

func (c *check) adviseOffline(node, condition string) finding.Remedy {
	return health.AdviseOffline(cmp.Or(c.s.Find(node), &state.Node{Name: cluster.Name(node)}), condition)
}

// listDefaultRemedies returns the remedies that a finding with the given code has unless its check sets
// more specific ones. A code does not tell the cause, so a command that changes something has a
// condition, apart from the renewal of a certificate. node is empty for a finding about the whole cluster.
func (c *check) listDefaultRemedies(code, node string) []finding.Remedy {
	switch code {
	case wire.CodeClientCert, wire.CodeClusterCert:
		if node == "" {
			return []finding.Remedy{runInCluster("gnt-cluster renew-crypto --new-cluster-certificate").WithCondition("to replace the CA")}
		}
		return []finding.Remedy{runInCluster("gnt-cluster renew-crypto --new-node-certificates --node %s", node)}
	case wire.CodeNodeRPC:
		return []finding.Remedy{
			adviseJournal(node, "rolekey-noded"),
			runOnNode(node, "systemctl restart rolekey-noded").WithCondition("if noded is stopped or hangs"),
			c.adviseOffline(node, "if the machine is gone"),
		}
	case wire.CodeNodeNet:
		return []finding.Remedy{giveAdvice("noded tries again automatically"), adviseJournal(node, "rolekey-noded")}
	case wire.CodeNodeSSH:
		return []finding.Remedy{runOnNode(node, "noded check").WithCondition("to see what to correct"), pushRemedy.WithCondition("after the correction")}
	case wire.CodeNodeMap, wire.CodeNodeKey, wire.CodeNodeGrant, wire.CodeNodeFileCheck:
		return []finding.Remedy{adviseJournal(node, "rolekey-noded")}
	case wire.CodeNodeGate:
		return []finding.Remedy{
			c.adviseOffline(node, "to isolate the node"), giveAdvice("find out which program runs there instead of the other nodes' noded"),
			runInCluster("gnt-node add --readd %s", node).WithCondition("after a new installation"),
		}
	case wire.CodeNodeHooks:
		return []finding.Remedy{giveAdvice("run the script by hand on the node, and correct it")}
	case wire.CodeClusterGrant:
		return []finding.Remedy{runInCluster("gnt-cluster grants status").WithCondition("for details")}
	case wire.CodeNodeVersion:
		return []finding.Remedy{giveAdvice("install the master's release on %s", node)}
	}
	return []finding.Remedy{adviseJournal(c.s.NameOf(c.s.Master), "rolekey-masterd")}
}

// listWaitingRemedies returns the remedies for a difference between raft and the map, which the master
// removes without being asked.
func (c *check) listWaitingRemedies() []finding.Remedy {
	return []finding.Remedy{
		giveAdvice("the master tries to correct this every second, so verify again"),
		adviseJournal(c.s.NameOf(c.s.Master), "rolekey-masterd").WithCondition("if it stays for a minute, to see why"),
	}
}

// adviseShredding returns the remedy for a stray copy of a private key. The command overwrites the file
// only if it has no other name, because a hard link may share its content with the key in use.
func adviseShredding(node cluster.Name, path string) finding.Remedy {
	return runOnNode(node, `test "$(stat -c %%h %[1]s)" = 1 && shred -u %[1]s || rm -f %[1]s`, quoteWord(path)).
		WithCondition("to destroy the copy, or only to remove it if it is a hard link")
}

// setRemedies sets the automatic repair of f to r, and replaces the remedies that are shown to the
// user.
func (f *Finding) setRemedies(r Repair, remedies ...finding.Remedy) {
	if len(textform.FormatRemedies(remedies)) > maxRemedy { // a truncated command would be useless, so give general advice
		remedies = []finding.Remedy{giveAdvice("the node reports too much to repeat here: check it yourself")}
	}
	f.Repair = r
	f.Stored.Remedies = remedies
	f.Row.Remedy = replaceUnprintable(textform.FormatRemedies(remedies))
}

// setRemedy is like setRemedies, but sets a single piece of advice in place of commands.
func (f *Finding) setRemedy(r Repair, format string, args ...any) {
	f.setRemedies(r, finding.GiveAdvice(replaceUnprintable(fmt.Sprintf(format, args...))))
}

// addManualStep appends step to f's remedies, as a command that the administrator must still run after
// the automatic repair.
func (f *Finding) addManualStep(step finding.Remedy, reason string) {
	f.Rest = step.Command + ", because " + reason
	f.setRemedies(f.Repair, append(slices.Clone(f.Stored.Remedies), step.WithCondition("then, because "+reason))...)
}
