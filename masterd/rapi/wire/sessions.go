package wire

import (
	"cmp"
	"net/netip"
	"strings"
	"time"

	"rolekey/cluster"
)

// Sessions lists root's SSH connections on all nodes.
type Sessions struct {
	Sessions []Session `json:"sessions"`
	// Problems name the nodes whose connections are missing or incomplete.
	Problems []SessionsProblem `json:"problems"`
}

// SessionKind says who opened a connection.
type SessionKind string

// The kinds of connections.
const (
	SessionOfPerson SessionKind = "person"
	SessionOfNode   SessionKind = "node"
	SessionUnknown  SessionKind = "unknown"
)

// Session is an authenticated SSH connection to root's account, with or without a shell.
type Session struct {
	Node    cluster.Name `json:"node"`
	Kind    SessionKind  `json:"kind"`
	Name    string       `json:"name"`    // of the person or node; "" if the kind is unknown
	Revoked bool         `json:"revoked"` // the key was taken from that person or node
	Key     string       `json:"key"`     // SHA256 fingerprint; "": not known, or there is none
	Method  string       `json:"method"`  // such as publickey or password; "": not known
	// Possible lists whose it may be if Key is not known: names, and fingerprints of other keys.
	Possible []string       `json:"possible"`
	From     netip.AddrPort `json:"from"`
	Since    time.Time      `json:"since"`
	PID      int            `json:"pid"` // of sshd's process on the node
}

// SessionsProblem says why the connections of a node are missing or incomplete.
type SessionsProblem struct {
	Node    cluster.Name `json:"node"`
	Problem string       `json:"problem"` // for people
}

// DescribeOwner returns who opened the connection, for people.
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

// DescribeKey returns the fingerprint, the method of a login without a key, or "unknown".
func (s Session) DescribeKey() string { return cmp.Or(s.Key, s.Method, "unknown") }

// DescribeOrigin returns the client's address, or "local" if it did not come by TCP.
func (s Session) DescribeOrigin() string {
	if !s.From.IsValid() {
		return "local"
	}
	return s.From.Addr().String()
}
