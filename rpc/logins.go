package rpc

import (
	"net/netip"
	"strconv"
	"time"

	"rolekey/internal/report/fault"
)

// LoginsReport lists root's open SSH connections on a node, and the processes that closed connections
// have left running.
type LoginsReport struct {
	Connections []SSHConnection `json:"connections"`
	Leftovers   []Leftover      `json:"leftovers,omitempty"`
	Problems    []string        `json:"problems,omitempty"` // human-readable reasons why the lists may be incomplete

	// Unknown lists disconnected sessions that still have processes, and whose login key is unknown.
	// Their Key is empty.
	Unknown []Leftover `json:"unknown,omitempty"`

	// Unfinished lists logins that are still in progress because sshd requires several authentication
	// methods. Each of these logins may already have passed one method with a revoked key. The field
	// Possible of each entry lists those keys.
	Unfinished []SSHConnection `json:"unfinished,omitempty"`

	// Ended counts the SSH connections that noded has terminated since it started, by the fingerprint
	// of the revoked key. Connections terminated because they came from a revoked node are counted
	// under that node's UUID.
	Ended map[string]int `json:"ended,omitempty"`

	// Boot identifies the current boot of the machine. It is needed because PIDs and session IDs are
	// reused after a reboot.
	Boot string `json:"boot,omitempty"`

	// Unchecked lists the checks that produced no result.
	Unchecked []fault.Unchecked `json:"unchecked,omitempty"`
}

// SSHConnection is an authenticated connection to root's account, with or without a session.
type SSHConnection struct {
	PID   int            `json:"pid"`  // PID of the sshd process that serves the connection
	From  netip.AddrPort `json:"from"` // the client's address; zero if the connection is not over TCP
	Since time.Time      `json:"since"`

	// Key is the SHA256 fingerprint of the key or certificate with which the client authenticated. It
	// is empty unless sshd's information identifies this exact connection.
	Key string `json:"key,omitempty"`

	// Method is the authentication method, such as password, if sshd reports one other than a key.
	Method string `json:"method,omitempty"`

	// Possible lists the fingerprints of the keys that the client may have used, if Key and Method are
	// empty. If Possible is empty too, sshd reported nothing about the connection, and any key may have
	// been used.
	Possible []string `json:"possible,omitempty"`
}

// DescribeOrigin returns a human-readable description of where the connection comes from.
func (c SSHConnection) DescribeOrigin() string {
	if !c.From.IsValid() {
		return "a local socket"
	}
	return c.From.String()
}

// Leftover is an SSH session that has processes although its connection has ended.
type Leftover struct {
	Session   string            `json:"session"` // systemd-logind's session ID, unless Unscoped is true
	Key       string            `json:"key"`     // SHA256 fingerprint of the login key; certain unless Unscoped is true
	Since     time.Time         `json:"since"`
	Processes []LeftoverProcess `json:"processes"`

	// HasGaneti is true if the session's systemd scope also contains Ganeti daemons or instances, so
	// the scope must not be stopped. Processes does not list them.
	HasGaneti bool `json:"has_ganeti,omitempty"`

	// HasPanes is true if some processes run in the systemd scopes that tmux creates for its panes.
	// Anybody who attaches to that tmux server can open a pane, so the processes may belong to another
	// person.
	HasPanes bool `json:"has_panes,omitempty"`

	// Unscoped is true if the processes are outside the systemd scope of any SSH session, so that only
	// their environment variables indicate their owner. The node never kills such processes.
	Unscoped bool `json:"unscoped,omitempty"`
}

// maxKilled limits the number of PIDs in the command that FormatKill returns. A node reports no more
// than this for one session.
const maxKilled = 64

// FormatKill returns a shell command that ends the listed processes, and no others.
func (l Leftover) FormatKill() string {
	command := "kill -KILL"
	for _, p := range l.Processes[:min(len(l.Processes), maxKilled)] {
		if p.PID > 1 { // kill would take lower numbers to mean init or groups of processes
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

	// Start is the field starttime of /proc/PID/stat.
	Start uint64 `json:"start,omitempty"`
}

// KillLeftoversRequest asks a node to kill the processes left behind by SSH sessions that used the
// given revoked keys.
type KillLeftoversRequest struct {
	Keys   []string `json:"keys"` // SHA256 fingerprints
	DryRun bool     `json:"dry_run,omitempty"`
}

// KillLeftoversReply lists the sessions whose processes were killed or, in a dry run, would be killed.
type KillLeftoversReply struct {
	Ended    []Leftover `json:"ended"`
	Problems []string   `json:"problems,omitempty"`
}
