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
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/health"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// This file builds remedies: the commands and advice that are suggested for closing remaining access.
// Jobs store them, so the administrator may paste a command long after the node's report. By then a
// PID, session ID or line number may belong to somebody else. So each command either verifies its
// target first, or does not depend on such a number.

// A user name, path or session ID that a node has reported is put into a suggested command or advice
// only if it matches the corresponding pattern below.
var (
	userName  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9._@-]{0,63}$`) })
	plainPath = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9/._+@-]+$`) })
	sessionID = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9]{1,32}$`) }) // a logind session ID
)

// maxPIDs is the maximum number of PIDs in one suggested command.
const maxPIDs = 64

// adviseDismissal returns a remedy that suggests dismissing the entry under the given condition. The
// command does not have the entry's ID yet; mergeRemedies inserts it.
func adviseDismissal(condition string) finding.Remedy {
	return finding.RunInCluster(remaining.FormatDismissal()).WithCondition(condition)
}

func adviseOnNode(name cluster.Name, advice string) finding.Remedy {
	return finding.Remedy{Where: finding.Node, Node: string(name), Advice: advice}
}

// adviseOnLoss returns the remedy to suggest in case the machine of node n is permanently gone.
func (a *assessment) adviseOnLoss(n *state.Node) finding.Remedy {
	if n.Flags.Offline {
		return adviseDismissal("if the machine is off for good")
	}
	return health.AdviseIfGone(n, a.Nodes[a.State.Master].Ack.TooFewAnswers)
}

// adviseContact returns the remedies for an unresponsive node. They work even if noded is not running
// there. If the node's release is too old, they advise an upgrade instead.
func (m *member) adviseContact() []finding.Remedy {
	if m.heard.isTooOld {
		return []finding.Remedy{m.adviseUpgrade(), m.adviseOnLoss(m.node)}
	}
	return m.heard.Silence.ListAllRemedies(m.State, m.node, m.adviseOnLoss(m.node))
}

// adviseCheck returns two remedies: run "noded check" on the node to find the fault, and run command
// once the fault is fixed. If the fault is a release that is too old, the first remedy is the upgrade.
func (m *member) adviseCheck(command string) []finding.Remedy {
	if m.heard.isTooOld {
		return []finding.Remedy{m.adviseUpgrade(), finding.RunInCluster(command).WithCondition("then")}
	}
	return []finding.Remedy{
		finding.RunOnNode(m.node.Name, "noded check").WithCondition("to find the cause"),
		finding.RunInCluster(command).WithCondition("when it is corrected"),
	}
}

func (m *member) adviseUpgrade() finding.Remedy { return health.AdviseUpgrade(string(m.node.Name)) }

// adviseDeletion returns the advice to delete the authorized_keys line that contains the revoked key k.
func (m *member) adviseDeletion(k *state.RevokedKey, line rpc.RootKey) finding.Remedy {
	advice := "delete the line with the key " + k.Fingerprint
	if plainPath().MatchString(line.File) {
		advice += " from " + quote(line.File)
	}
	return adviseOnNode(m.node.Name, advice)
}

// adviseOption returns a "gnt-cluster admin" command that applies option, such as --kill-processes, to
// the revoked keys of k's holder without revoking anything else. It returns the zero Remedy if the
// option does not work for this node or key.
func (m *member) adviseOption(k *state.RevokedKey, option string) finding.Remedy {
	formatCommand := func(command string) string {
		return command + " " + safetext.QuoteWord(k.Holder.Name) + " " + option
	}

	isSupported := k.Holder.Kind == remaining.Person && m.heard.Report != nil && !m.node.Flags.Offline
	switch {
	case !isSupported:
		return finding.Remedy{}
	case m.isRemoved(k.Holder):
		return finding.RunInCluster(formatCommand("gnt-cluster admin remove"))
	case !k.ScheduledExpiry.IsZero():
		// The key has expired but is still in the map, so the option would work only together with a
		// removal.
		return finding.Remedy{}
	}
	return finding.RunInCluster(formatCommand("gnt-cluster admin modify"))
}

// adviseInquiry returns the remedies for connections that may be legitimate. They advise finding the
// owners first, and contain no command that closes a connection.
func (m *member) adviseInquiry() []finding.Remedy {
	return []finding.Remedy{
		finding.RunInCluster("gnt-cluster sessions").
			WithCondition("to list the connections, which may be a colleague's, your own or a node's"),
		adviseOnNode(m.node.Name, "let their owners close them, and end only the ones that nobody claims").
			WithCondition("then"),
	}
}

// adviseKill returns a remedy that closes connection c. The suggested command kills nothing unless
// process c.PID still holds that connection.
func (m *member) adviseKill(c rpc.SSHConnection) finding.Remedy {
	canCheckTarget := c.PID > 1 && c.From.IsValid()
	if !canCheckTarget {
		return adviseOnNode(m.node.Name, "end the sshd process that gnt-cluster sessions shows for the connection")
	}
	from := netip.AddrPortFrom(c.From.Addr().Unmap().WithZone(""), c.From.Port())
	// Send SIGKILL to every process that holds the socket. They may all be in the stopped state if
	// noded crashed while it was closing the connection.
	command := fmt.Sprintf("for p in $(ss -Htnp dst '%s' | grep pid=%d, | grep -o 'pid=[0-9]*' | cut -d= -f2 | sort -u); do kill -KILL $p; done", from, c.PID)
	return finding.RunOnNode(m.node.Name, command).WithCondition("to end the connection")
}

// adviseStop returns a remedy that terminates the processes left from session l, sparing Ganeti's
// processes. Before it acts on a reported PID, the suggested command checks that the process is still
// in the session.
func adviseStop(node cluster.Name, l rpc.Leftover) finding.Remedy {
	if l.Unscoped {
		return adviseStopUnscoped(node, l)
	}

	var pids []string
	for _, p := range l.Processes[:min(len(l.Processes), maxPIDs)] {
		if p.PID > 1 { // kill(1) takes smaller numbers as init or as process groups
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

// adviseLogout returns a remedy that terminates the sessions of a non-root account, including what they
// started with sudo. The suggested command does nothing if the account has UID 0, because loginctl
// would then terminate the sessions of all administrators.
func adviseLogout(node cluster.Name, account string) finding.Remedy {
	const condition = "then, if only that person uses the account"
	if !userName().MatchString(account) {
		return adviseOnNode(node, "end its sessions and their processes with loginctl terminate-user").
			WithCondition(condition)
	}
	command := fmt.Sprintf(`test "$(id -u %s)" != 0 && loginctl terminate-user %[1]s`, account)
	return finding.RunOnNode(node, command).WithCondition(condition)
}

// adviseLeave returns the remedies for a removed machine: run "noded leave" there, and then dismiss the
// machine from the list of remaining access.
//
// If a current node has the machine's name or address, "noded leave" is not suggested. The
// administrator might run the command on that node by mistake, and so take the node out of the cluster.
func (a *assessment) adviseLeave(id cluster.NodeID, name cluster.Name) []finding.Remedy {
	if n := a.findSuccessor(id, name); n != nil {
		return []finding.Remedy{
			finding.GiveAdvice("the member " +
				string(n.Name) + " has the machine's name or address, and must not leave"),
			adviseDismissalOf(state.IdentifyMachine(a.State, id),
				"if it is the same machine, or the former one has left the cluster or is erased"),
		}
	}

	return []finding.Remedy{
		finding.RunOnNode(name, "noded leave --yes --delete-admin-keys").
			WithCondition("if that is not done yet, and root has another way to log in there"),
		adviseDismissalOf(state.IdentifyMachine(a.State, id),
			"when that is done and its sessions have ended, or if the machine is erased"),
	}
}

// findSuccessor returns a current node that has the name or an address of the removed machine id, or
// nil if there is none.
func (a *assessment) findSuccessor(id cluster.NodeID, name cluster.Name) *state.Node {
	if a.successors == nil {
		a.indexSuccessors()
	}
	if n := a.State.NodeByName(name); n != nil {
		return n
	}
	return a.successors[id]
}

// indexSuccessors fills a.successors, which maps a removed machine to a current node that has one of
// its addresses.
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

// adviseStopUnscoped returns a remedy that kills the processes in l one by one, for processes outside a
// session's systemd scope. The suggested command checks each start time, so that it does not kill a
// later process that reuses the PID.
func adviseStopUnscoped(node cluster.Name, l rpc.Leftover) finding.Remedy {
	var list []string
	for _, p := range l.Processes[:min(len(l.Processes), maxPIDs)] {
		canCheckTarget := p.PID > 1 && p.Start > 0 // kill(1) takes PIDs below 2 as init or as process groups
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
