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
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Jobs store remedies, so root may paste one long after the report. By then a PID, the ID of a
// session or the number of a line may be a colleague's. So a command checks its target, or does not
// depend on such a number.

// Other text from a node goes into no command.
var (
	plainPath = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9/._+@-]+$`) })
	sessionID = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9]{1,32}$`) }) // of logind
)

// maxPIDs limits the processes that one command names.
const maxPIDs = 64

// adviseDeletion says how to delete a line that has a revoked key.
func (m *member) adviseDeletion(k *state.RevokedKey, line rpc.RootKey) string {
	remedy := fmt.Sprintf("on %s: delete the line with the key %s", m.node.Name, k.Fingerprint)
	if plainPath().MatchString(line.File) {
		remedy += " from " + quote(line.File)
	}
	return remedy
}

// adviseOption returns the command that applies an option to the revoked keys of a person, and
// takes nothing else away. It is empty if the node or the key is not one that the option works for.
func (m *member) adviseOption(k *state.RevokedKey, option string) string {
	switch {
	case k.Holder.Kind != remaining.Person || m.heard.Report.Partial || m.node.Flags.Offline:
		return ""
	case m.isRemoved(k.Holder):
		return fmt.Sprintf("gnt-cluster admin remove %s", k.Holder.Name) + " " + option
	case !k.Ends.IsZero(): // the map still lists an expired key, so the option would need a removal
		return ""
	}
	return fmt.Sprintf("gnt-cluster admin modify %s", k.Holder.Name) + " " + option
}

// adviseInquiry returns the remedy for connections that may be legitimate. It has no command that ends one.
func (m *member) adviseInquiry() string {
	return fmt.Sprintf("such a connection may be a colleague's, your own or a node's. gnt-cluster sessions lists all with address and PID: "+
		"let their owners close those on %s, and end only the ones that nobody claims", m.node.Name)
}

// adviseKill says how to end a connection, if its process still serves it.
func (m *member) adviseKill(c rpc.SSHConnection) string {
	if c.PID <= 1 || !c.From.IsValid() {
		return fmt.Sprintf("on %s: end the sshd process that ss -tp shows for the connection", m.node.Name)
	}
	from := netip.AddrPortFrom(c.From.Addr().Unmap().WithZone(""), c.From.Port())
	return fmt.Sprintf("on %s: ss -Htnp dst '%s' | grep -q pid=%d, && kill %[3]d", m.node.Name, from, c.PID)
}

// adviseStop says how to end what a session has left running, and nothing of Ganeti's. The command
// acts only on reported processes that are still in the session.
func adviseStop(l rpc.Leftover) string {
	var pids []string
	for _, p := range l.Processes[:min(len(l.Processes), maxPIDs)] {
		if p.PID > 1 { // other numbers mean init, or groups of processes
			pids = append(pids, strconv.Itoa(p.PID))
		}
	}
	if len(pids) == 0 || !sessionID().MatchString(l.Session) {
		return "end the processes that loginctl session-status shows for the session, except Ganeti's"
	}
	scope := "session-" + l.Session + ".scope"
	end := "systemctl stop " + scope
	if l.HasGaneti {
		end = "kill -KILL $p"
	}
	return fmt.Sprintf("for p in %s; do grep -qsF /%s /proc/$p/cgroup && %s; done", strings.Join(pids, " "), scope, end)
}

// adviseLeave returns the remedy for a removed machine. If its name or address leads to a member,
// the command would take that member out of the cluster.
func (a *assessment) adviseLeave(id cluster.NodeID, name cluster.Name) string {
	if n := a.findSuccessor(id, name); n != nil {
		return fmt.Sprintf("the member %s has the machine's name or address, and must not leave. "+
			"If it is the same machine, or when the former one has left the cluster or is erased: %s ID", n.Name, dismissCommand)
	}
	return fmt.Sprintf("on %s, if root has another way to log in there: noded leave --yes --delete-admin-keys; then on the master: %s ID", name, dismissCommand)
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
	for _, m := range a.Revocations.Machines {
		if i := slices.IndexFunc(m.Addresses, func(address netip.Addr) bool { return members[address] != nil }); i >= 0 {
			a.successors[m.Node] = members[m.Addresses[i]]
		}
	}
}
