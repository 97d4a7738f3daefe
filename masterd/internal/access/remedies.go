package access

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Jobs store remedies, so root may paste one long after the report. By then a PID, the ID of a
// session or the number of a line may be a colleague's. So a command checks its target, or does not
// depend on such a number.

// A name, path or session ID from a node goes into a remedy only if it matches its pattern.
var (
	userName  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9._@-]{0,63}$`) })
	plainPath = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9/._+@-]+$`) })
	sessionID = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9]{1,32}$`) }) // of logind
)

// maxPIDs limits the processes that one command names.
const maxPIDs = 64

// adviseDismissal returns a remedy to which mergeRemedies adds the entry's ID.
func adviseDismissal(condition string) finding.Remedy {
	return finding.RunInCluster(remaining.FormatDismissal()).WithCondition(condition)
}

func adviseOnNode(name cluster.Name, advice string) finding.Remedy {
	return finding.Remedy{Where: finding.Node, Node: string(name), Advice: advice}
}

// adviseOnLoss returns the remedy for a member whose machine will not answer again.
func (a *assessment) adviseOnLoss(n *state.Node) finding.Remedy {
	if n.Flags.Offline {
		return adviseDismissal("if the machine is off for good")
	}
	return health.AdviseIfGone(n, a.Nodes[a.State.Master].Ack.TooFewAnswers)
}

// adviseContact returns the remedies for a node that does not answer. They need no running noded.
func (m *member) adviseContact() []finding.Remedy {
	return m.heard.Silence.ListAllRemedies(m.State, m.node, m.adviseOnLoss(m.node))
}

// adviseCheck returns the remedies for a fault of the machine, after which a command must run.
func (m *member) adviseCheck(command string) []finding.Remedy {
	return []finding.Remedy{
		finding.RunOnNode(m.node.Name, "noded check").WithCondition("to find the cause"),
		finding.RunInCluster(command).WithCondition("when it is corrected"),
	}
}

func (m *member) adviseUpgrade() finding.Remedy { return adviseOnNode(m.node.Name, "upgrade rolekey") }

// adviseDeletion says how to delete a line that has a revoked key.
func (m *member) adviseDeletion(k *state.RevokedKey, line rpc.RootKey) finding.Remedy {
	advice := "delete the line with the key " + k.Fingerprint
	if plainPath().MatchString(line.File) {
		advice += " from " + quote(line.File)
	}
	return adviseOnNode(m.node.Name, advice)
}

// adviseOption returns the command that applies an option to the revoked keys of a person, and
// takes nothing else away. It is empty if the node or the key is not one that the option works for.
func (m *member) adviseOption(k *state.RevokedKey, option string) finding.Remedy {
	formatCommand := func(command string) string {
		return command + " " + safetext.QuoteWord(k.Holder.Name) + " " + option
	}
	hasFullReport := m.heard.Report != nil && !m.heard.Report.Partial
	isSupported := k.Holder.Kind == remaining.Person && hasFullReport && !m.node.Flags.Offline
	switch {
	case !isSupported:
		return finding.Remedy{}
	case m.isRemoved(k.Holder):
		return finding.RunInCluster(formatCommand("gnt-cluster admin remove"))
	case !k.Ends.IsZero(): // the map still lists an expired key, so the option would need a removal
		return finding.Remedy{}
	}
	return finding.RunInCluster(formatCommand("gnt-cluster admin modify"))
}

// adviseInquiry returns the remedies for connections that may be legitimate. No command ends one.
func (m *member) adviseInquiry() []finding.Remedy {
	return []finding.Remedy{
		finding.RunInCluster("gnt-cluster sessions").
			WithCondition("to list the connections, which may be a colleague's, your own or a node's"),
		adviseOnNode(m.node.Name, "let their owners close them, and end only the ones that nobody claims").
			WithCondition("then"),
	}
}

// adviseKill says how to end a connection, if its process still serves it.
func (m *member) adviseKill(c rpc.SSHConnection) finding.Remedy {
	canCheckTarget := c.PID > 1 && c.From.IsValid()
	if !canCheckTarget {
		return adviseOnNode(m.node.Name, "end the sshd process that gnt-cluster sessions shows for the connection")
	}
	from := netip.AddrPortFrom(c.From.Addr().Unmap().WithZone(""), c.From.Port())
	// All processes that hold the connection may be stopped, if noded has crashed while ending it.
	command := fmt.Sprintf("for p in $(ss -Htnp dst '%s' | grep pid=%d, | grep -o 'pid=[0-9]*' | cut -d= -f2 | sort -u); do kill -KILL $p; done", from, c.PID)
	return finding.RunOnNode(m.node.Name, command).WithCondition("to end the connection")
}

// adviseStop says how to end what a session has left running, and nothing of Ganeti's. The command
// acts only on reported processes that are still in the session.
func adviseStop(node cluster.Name, l rpc.Leftover) finding.Remedy {
	if l.Unscoped {
		return adviseStopUnscoped(node, l)
	}

	var pids []string
	for _, p := range l.Processes[:min(len(l.Processes), maxPIDs)] {
		if p.PID > 1 { // other numbers mean init, or groups of processes
			pids = append(pids, strconv.Itoa(p.PID))
		}
	}

	canCheckTarget := len(pids) > 0 && sessionID().MatchString(l.Session)
	if !canCheckTarget {
		return adviseOnNode(node,
			"end the processes that loginctl session-status shows for the session, except Ganeti's")
	}

	scope := "session-" + l.Session + ".scope"
	end := "systemctl stop " + scope
	mustKillSingly := l.HasGaneti || l.HasPanes
	if mustKillSingly {
		end = "kill -KILL $p"
	}

	patterns := "/" + scope
	if l.HasPanes {
		patterns = "-e /tmux-spawn- -e " + patterns
	}

	command := fmt.Sprintf("for p in %s; do grep -qsF %s /proc/$p/cgroup && %s; done",
		strings.Join(pids, " "), patterns, end)
	return finding.RunOnNode(node, command).WithCondition("to end the processes")
}

// adviseLogout says how to end the sessions of another account, with what sudo has started in them.
// For a second name of root, loginctl would end the sessions of all colleagues.
func adviseLogout(node cluster.Name, account string) finding.Remedy {
	const condition = "then, if only that person uses the account"
	if !userName().MatchString(account) {
		return adviseOnNode(node, "end its sessions and their processes with loginctl terminate-user").
			WithCondition(condition)
	}
	command := fmt.Sprintf(`test "$(id -u %s)" != 0 && loginctl terminate-user %[1]s`, account)
	return finding.RunOnNode(node, command).WithCondition(condition)
}

// adviseLeave returns the remedy for a removed machine. If its name or address leads to a member,
// the command would take that member out of the cluster.
func (a *assessment) adviseLeave(id cluster.NodeID, name cluster.Name) []finding.Remedy {
	if n := a.findSuccessor(id, name); n != nil {
		return []finding.Remedy{
			finding.GiveAdvice("the member " +
				string(n.Name) + " has the machine's name or address, and must not leave"),
			adviseDismissalOf(remaining.IdentifyMachine(id),
				"if it is the same machine, or the former one has left the cluster or is erased"),
		}
	}
	return []finding.Remedy{
		finding.RunOnNode(name, "noded leave --yes --delete-admin-keys").
			WithCondition("if that is not done yet, and root has another way to log in there"),
		adviseDismissalOf(remaining.IdentifyMachine(id),
			"when that is done and its sessions have ended, or if the machine is erased"),
	}
}

// findSuccessor returns a member that has the name or an address of a removed machine, or nil.
func (a *assessment) findSuccessor(id cluster.NodeID, name cluster.Name) *state.Node {
	if a.successors == nil {
		a.indexSuccessors()
	}
	if n := a.State.NodeByName(name); n != nil {
		return n
	}
	return a.successors[id]
}

// indexSuccessors notes for each removed machine a member that has one of its addresses.
func (a *assessment) indexSuccessors() {
	members := map[netip.Addr]*state.Node{}
	for _, n := range a.State.SortedNodes() {
		for _, address := range n.Addresses {
			members[address] = n
		}
	}
	a.successors = map[cluster.NodeID]*state.Node{}
	isOfMember := func(address netip.Addr) bool { return members[address] != nil }
	for _, m := range a.Revocations.Machines {
		if i := slices.IndexFunc(m.Addresses, isOfMember); i >= 0 {
			a.successors[m.Node] = members[m.Addresses[i]]
		}
	}
}

// adviseStopUnscoped says how to end processes one by one. Their start times protect later ones with the same PIDs.
func adviseStopUnscoped(node cluster.Name, l rpc.Leftover) finding.Remedy {
	var list []string
	for _, p := range l.Processes[:min(len(l.Processes), maxPIDs)] {
		canCheckTarget := p.PID > 1 && p.Start > 0 // other PIDs mean init, or groups of processes
		if canCheckTarget {
			list = append(list, fmt.Sprintf("%d:%d", p.PID, p.Start))
		}
	}
	if len(list) == 0 {
		return adviseOnNode(node, "end the listed processes")
	}
	return finding.RunOnNode(node, "for p in "+strings.Join(list, " ")+
		"; do grep -qsw ${p#*:} /proc/${p%:*}/stat && kill -KILL ${p%:*}; done")
}

func adviseDismissalOf(cause, condition string) finding.Remedy {
	return finding.RunInCluster(remaining.FormatDismissal(cause)).WithCondition(condition)
}
