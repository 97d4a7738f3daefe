package wire

import (
	"cmp"
	"net/netip"
	"strings"
	"time"

	"rolekey/cluster"
)

// Sessions lists the open SSH connections to the root account on all nodes.
type Sessions struct {
	Sessions []Session `json:"sessions"`

	// Problems lists the nodes whose connections could not be listed, or only in part.
	Problems []SessionsProblem `json:"problems"`
}

// SessionKind says who opened a connection.
type SessionKind string

// The values of SessionKind.
const (
	SessionOfPerson SessionKind = "person"
	SessionOfNode   SessionKind = "node"
	SessionUnknown  SessionKind = "unknown"
)

// Session is an authenticated SSH connection to root's account, with or without a shell.
type Session struct {
	Node    cluster.Name `json:"node"`
	Kind    SessionKind  `json:"kind"`
	Name    string       `json:"name"`    // name of the person or node; "" if Kind is unknown
	Revoked bool         `json:"revoked"` // true if the key used to log in has been revoked
	Key     string       `json:"key"`     // SHA256 fingerprint; "" if unknown or if no key was used
	Method  string       `json:"method"`  // authentication method, such as publickey or password; "" if unknown

	// Possible lists who may have opened the connection if Key is unknown. Each entry is a name or, for
	// a key without a known owner, a fingerprint.
	Possible []string       `json:"possible"`
	From     netip.AddrPort `json:"from"`
	Since    time.Time      `json:"since"`
	PID      int            `json:"pid"` // ID of the connection's sshd process on the node
}

// SessionsProblem explains why the list of a node's SSH connections is missing or incomplete.
type SessionsProblem struct {
	Node    cluster.Name `json:"node"`
	Problem string       `json:"problem"` // human-readable explanation
}

// DescribeOwner returns a human-readable description of who opened the connection.
func (s Session) DescribeOwner() string {
	switch {
	case s.Kind == SessionUnknown && len(s.Possible) > 0:
		return "unknown (possibly " + strings.Join(s.Possible, ", ") + ")"
	case s.Kind == SessionUnknown:
		return "unknown"
	case s.Revoked:
		return string(s.Kind) + " " + s.Name + " (revoked)"
	}
	return string(s.Kind) + " " + s.Name
}

// DescribeKey returns the fingerprint of the session's key. Without a fingerprint it returns the
// authentication method, or else "unknown".
func (s Session) DescribeKey() string { return cmp.Or(s.Key, s.Method, "unknown") }

// DescribeOrigin returns the client's address, or "local" if the client did not connect over TCP.
func (s Session) DescribeOrigin() string {
	if !s.From.IsValid() {
		return "local"
	}
	return s.From.Addr().String()
}
