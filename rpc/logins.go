package rpc

import (
	"net/netip"
	"strconv"
	"time"

	"rolekey/internal/unchecked"
)

// LoginsReport lists root's SSH connections on a node, and what ended ones left running.
type LoginsReport struct {
	Connections []SSHConnection `json:"connections"`
	Leftovers   []Leftover      `json:"leftovers,omitempty"`
	Problems    []string        `json:"problems,omitempty"` // for people: why the lists may be incomplete

	// Release 0.3.0 reports none of the following.

	// Unknown has the left-behind sessions whose key is not known. Their Key is empty.
	Unknown []Leftover `json:"unknown,omitempty"`
	// Unfinished has the logins that may have passed with a revoked key, and that sshd has not decided
	// because it demands several methods. Possible has those keys.
	Unfinished []SSHConnection `json:"unfinished,omitempty"`
	// Ended counts the connections that this run of noded has ended, by the fingerprint of the revoked key.
	// Those that ended because they came from a revoked node are counted by that node's UUID.
	Ended map[string]int `json:"ended,omitempty"`
	// Boot identifies the start of the machine, after which PIDs and IDs of sessions are used again.
	Boot string `json:"boot,omitempty"`
	// Unchecked has the checks that gave no answer. Releases up to 0.4.0 do not report it.
	Unchecked []unchecked.Check `json:"unchecked,omitempty"`
}

// SSHConnection is an authenticated connection to root's account, with or without a session.
type SSHConnection struct {
	PID   int            `json:"pid"`  // of the sshd process that serves it
	From  netip.AddrPort `json:"from"` // zero: it did not come by TCP
	Since time.Time      `json:"since"`
	// Key is the SHA256 fingerprint of the key or certificate that opened it. It is empty
	// unless sshd identifies the connection exactly.
	Key string `json:"key,omitempty"`
	// Method names another way of authentication, such as password, if sshd reports one.
	Method string `json:"method,omitempty"`
	// Possible lists the fingerprints that it may have, if Key and Method are empty. If it
	// is empty too, sshd says nothing about the connection, and it may have any key.
	Possible []string `json:"possible,omitempty"`
}

// DescribeOrigin returns where the connection comes from, for people.
func (c SSHConnection) DescribeOrigin() string {
	if !c.From.IsValid() {
		return "a local socket"
	}
	return c.From.String()
}

// Leftover is an SSH session that has processes although its connection has ended.
type Leftover struct {
	Session   string            `json:"session"` // logind's ID, unless the session is Unscoped
	Key       string            `json:"key"`     // SHA256 fingerprint; the session is identified exactly, unless it is Unscoped
	Since     time.Time         `json:"since"`
	Processes []LeftoverProcess `json:"processes"`
	// HasGaneti says that the scope also has daemons or instances of Ganeti, so that it must not
	// be stopped. Processes leaves them out.
	HasGaneti bool `json:"has_ganeti,omitempty"`
	// HasPanes says that some processes are in the scopes that tmux makes for its panes. Whoever attaches
	// to that tmux can open one, so they may be a colleague's.
	HasPanes bool `json:"has_panes,omitempty"`
	// Unscoped says that the processes are in no scope of an SSH session, so that only their environment
	// tells whose they are. The node never ends them. Releases up to 0.4.0 do not look for them.
	Unscoped bool `json:"unscoped,omitempty"`
}

// maxKilled limits the PIDs in a command. A node lists no more for one session.
const maxKilled = 64

// FormatKill returns a shell command that ends the listed processes, and no others.
func (l Leftover) FormatKill() string {
	command := "kill -KILL"
	for _, p := range l.Processes[:min(len(l.Processes), maxKilled)] {
		if p.PID > 1 { // other numbers mean init, or groups of processes
			command += " " + strconv.Itoa(p.PID)
		}
	}
	return command
}

// LeftoverProcess is a process of a Leftover. Arguments are never reported,
// because they may hold secrets.
type LeftoverProcess struct {
	PID  int    `json:"pid"`
	Name string `json:"name"`
	// Start is the field starttime of /proc/PID/stat. Releases up to 0.4.0 do not report it.
	Start uint64 `json:"start,omitempty"`
}

// KillLeftoversRequest asks a node to end what the sessions of revoked keys left running.
type KillLeftoversRequest struct {
	Keys   []string `json:"keys"` // SHA256 fingerprints
	DryRun bool     `json:"dry_run,omitempty"`
}

// KillLeftoversReply lists what was ended, or what would be in a dry run.
type KillLeftoversReply struct {
	Ended    []Leftover `json:"ended"`
	Problems []string   `json:"problems,omitempty"`
}
