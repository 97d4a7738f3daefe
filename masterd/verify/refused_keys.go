package verify

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/finding"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// reportBlockProblems reports the problems that keep n's sshd from honoring the keys in Rolekey's block
// of authorized_keys. It returns the findings that can explain a failed login, indexed by the problem's
// text.
func (c *check) reportBlockProblems(n *state.Node, a rpc.NodeState) map[string]*Finding {
	for _, note := range a.SSHNotes {
		c.reportNodeNotice(n, "has a note about sshd", note)
	}
	if a.SSHOtherAccount {
		c.reportNodeNotice(n, "admits the cluster's keys to another account than root", a.SSHAccount)
	}

	known := map[string]*Finding{}
	for _, p := range a.ListBlockFaults() {
		f := c.reportNode(n, wire.CodeNodeSSH, "%s", p.Text).groupUnder(describeBlockFault(p)).setCondition(health.SSHDRefuses)
		if p.Code == fault.KeyFile {
			f.setCondition(health.CannotWrite)
		}
		if command := p.FormatKeyChange(); command != "" {
			f.groupUnder("sshd refuses the type of the cluster's keys").setRemedies(RepairNone, finding.RunInCluster(command))
		}
		if p.Code == fault.UnusedAccount { // this fault is not a cause of failed logins
			f.setRemedies(RepairNone, runOnNode(n.Name, "noded check").WithCondition("to see the remedy"))
			continue
		}

		obstacle := fault.LoginRefused
		if p.Code == fault.NoCommand {
			obstacle = p.Code
		}
		c.recordCause(f, obstacle, n.UUID, cluster.NodeID{})
		known[p.Text] = f
	}
	return known
}

func describeBlockFault(p fault.Fault) string {
	switch {
	case p.Code == fault.KeyFile:
		return "noded cannot maintain root's authorized keys"
	case p.Code == fault.UnusedAccount:
		return "noded does not follow ssh.user in noded.toml"
	case p.Setting != "":
		return "sshd's setting " + p.Setting + " prevents logins of root"
	}
	return "sshd may not accept the keys that the cluster authorizes"
}

// reportRefusedPeople reports administrators whose keys are refused by the sshd on node n. The finding
// is an error if all of a person's keys are refused, and a warning otherwise. The parameter known
// holds the earlier findings about that sshd, indexed by problem text, so that a refusal can be
// grouped with its cause.
func (c *check) reportRefusedPeople(n *state.Node, a rpc.NodeState, known map[string]*Finding) {
	for _, p := range c.held.ListPeopleOn(n.UUID) {
		var prints, reasons []string
		for _, k := range p.SSH {
			if i := slices.IndexFunc(a.RefusedKeys, func(r rpc.RefusedKey) bool { return r.Key.Equal(k) }); i >= 0 {
				prints = append(prints, sshkeys.Fingerprint(k))
				reasons = append(reasons, a.RefusedKeys[i].Why...)
			}
		}
		if len(prints) == 0 {
			continue
		}

		why := strings.Join(slices.Compact(slices.Sorted(slices.Values(reasons))), "; ")
		change := giveAdvice("change that setting of sshd")
		var f *Finding
		if len(prints) == len(p.SSH) {
			f = c.reportNode(n, wire.CodeNodeSSH, "Administrator '%s' cannot log in: %s", p.Name, why).setCause("sshd refuses all keys of these people", why)
			f.setRemedies(RepairNone, change,
				runInCluster("gnt-cluster admin modify %s --add-ssh-key FILE", quoteWord(p.Name)).
					WithCondition("or, if it is about the key, add one that sshd accepts"))
		} else {
			f = c.addFinding("WARNING", wire.CodeNodeSSH, "node", string(n.Name),
				fmt.Sprintf("Administrator '%s' cannot log in with %s: %s", p.Name, joinNames(prints), why)).
				setCause("sshd refuses some keys of these people", why)
			f.setRemedies(RepairNone, change,
				runInCluster("gnt-cluster admin modify %s --remove-ssh-key %s", quoteWord(p.Name), prints[0]).WithCondition("or remove the key"))
		}

		f.addPeople(p.Name)
		if len(reasons) > 0 && !slices.ContainsFunc(reasons, func(r string) bool { return known[r] == nil }) {
			f.joinCause(known[reasons[0]])
		}
	}
}
