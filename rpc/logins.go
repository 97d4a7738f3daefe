package rpc

import (
	"net/netip"
	"strconv"
	"time"
)

// LoginsReport lists root's SSH connections on a node, and what ended ones left running.
type LoginsReport struct {
	Connections []SSHConnection `json:"connections"`
	Leftovers   []Leftover      `json:"leftovers,omitempty"`
	Problems    []string        `json:"problems,omitempty"` // for people: why the lists may be incomplete
}

// SSHConnection is an authenticated connection to root's account, with or without a session.
type SSHConnection struct {
	PID   int            `json:"pid"` // of the sshd process that serves it
	From  netip.AddrPort `json:"from"`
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

// Leftover is a logind session that has processes although its connection has ended.
type Leftover struct {
	Session   string            `json:"session"` // logind's ID
	Key       string            `json:"key"`     // SHA256 fingerprint; the session is identified exactly
	Since     time.Time         `json:"since"`
	Processes []LeftoverProcess `json:"processes"`
	// HasGaneti says that the scope also has daemons or instances of Ganeti, so that it must not
	// be stopped. Processes leaves them out.
	HasGaneti bool `json:"has_ganeti,omitempty"`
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

// LeftoverProcess is a process in the scope of a Leftover. Arguments are never reported,
// because they may hold secrets.
type LeftoverProcess struct {
	PID  int    `json:"pid"`
	Name string `json:"name"`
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
