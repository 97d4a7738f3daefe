package wire

import (
	"net/netip"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// SSHHosts holds the information that an SSH client needs to connect to the cluster's nodes.
type SSHHosts struct {
	Cluster cluster.Name `json:"cluster"`
	Hosts   []SSHHost    `json:"hosts"`
}

// SSHHost describes the SSH server of one node.
type SSHHost struct {
	Name      cluster.Name `json:"name"`
	Addresses []netip.Addr `json:"addresses"`
	Port      uint16       `json:"port"`
	HostKeys  []string     `json:"host_keys"`      // in .pub file format; empty if the node has not joined yet
	User      string       `json:"user,omitempty"` // the account that people log in to; absent if unknown

	// Unaccepted is true if the node reports different host keys or a different port, and the
	// administrator has not accepted the change.
	Unaccepted bool `json:"unaccepted,omitempty"`
}

// FoundKeys lists the SSH keys that give access to the root account through authorized_keys lines that
// Rolekey did not write. Publishing a new map does not revoke these keys.
type FoundKeys struct {
	Keys     []FoundKey     `json:"keys"`
	Problems []KeysProblem  `json:"problems"`
	Offline  []cluster.Name `json:"offline"` // nodes that were not queried because they are offline

	// Sources lists sshd settings, such as AuthorizedKeysCommand, through which sshd may accept further
	// keys.
	Sources []KeysProblem `json:"sources,omitempty"`

	Administrators []string `json:"administrators"` // names of all administrators, with or without SSH keys

	// Removed lists the administrators who have been removed.
	Removed []Revocation `json:"removed"`
}

// Revocation records whose access was revoked or expired, and when.
type Revocation struct {
	Holder remaining.Holder `json:"holder"`
	Time   time.Time        `json:"time"`
}

// AuthorizedKeys is an export of people's valid SSH keys, for use in an authorized_keys file that
// Rolekey does not manage.
type AuthorizedKeys struct {
	Lines   []string     `json:"lines"` // authorized_keys lines, without newlines
	LeftOut []OmittedKey `json:"left_out"`
}

// OmittedKey describes an administrator's SSH key that was left out of an AuthorizedKeys export.
type OmittedKey struct {
	Name        string `json:"name"`
	Fingerprint string `json:"fingerprint"`
	Reason      string `json:"reason"` // human-readable reason for the omission
}

// FoundKey describes an SSH key that was found in authorized_keys lines that Rolekey did not write, and
// lists those lines.
type FoundKey struct {
	Key           string      `json:"key"` // public key in .pub file format, without a comment
	Fingerprint   string      `json:"fingerprint"`
	Administrator string      `json:"administrator"` // the administrator who owns the key, or ""
	Node          string      `json:"node"`          // the master candidate that owns the key, or ""
	Unfit         string      `json:"unfit"`         // why the key is unacceptable for an administrator; "" if acceptable
	Lines         []FoundLine `json:"lines"`
	Revoked       *Revocation `json:"revoked,omitempty"` // set if the key was revoked, or its access has expired

	// Machines lists the current and removed nodes on which the private key is one of the root
	// account's default SSH identities.
	Machines []cluster.Name `json:"machines,omitempty"`
}

// FoundLine describes a line in one of the authorized_keys files that sshd reads for the root account.
type FoundLine struct {
	Node    cluster.Name `json:"node"`
	File    string       `json:"file"`
	Line    int          `json:"line"` // line number, starting at 1
	Comment string       `json:"comment"`
	Options []string     `json:"options"`           // names of the options before the key
	Refuses bool         `json:"refuses,omitempty"` // true if the line's options deny the key any access
	First   bool         `json:"first,omitempty"`   // true if sshd reads the line before the lines that Rolekey manages
}

// KeysProblem explains why the list of SSH keys found on a node is missing or incomplete.
type KeysProblem struct {
	Node    cluster.Name `json:"node"`
	Problem string       `json:"problem"` // human-readable explanation
}
