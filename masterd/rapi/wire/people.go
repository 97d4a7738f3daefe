package wire

import (
	"net/netip"
	"time"

	"rolekey/cluster"
	"rolekey/internal/remaining"
)

// SSHHosts says how ssh reaches the nodes of a cluster.
type SSHHosts struct {
	Cluster cluster.Name `json:"cluster"`
	Hosts   []SSHHost    `json:"hosts"`
}

// SSHHost is the sshd of a node.
type SSHHost struct {
	Name      cluster.Name `json:"name"`
	Addresses []netip.Addr `json:"addresses"`
	Port      uint16       `json:"port"`
	HostKeys  []string     `json:"host_keys"`      // as in a .pub file; none: the node has not joined yet
	User      string       `json:"user,omitempty"` // the account in which people log in; absent: not known
	// Unaccepted says that the node reports other host keys or another port, which root has not accepted.
	Unaccepted bool `json:"unaccepted,omitempty"`
}

// FoundKeys lists the SSH keys that open root's account although Rolekey did not write their
// lines. No map revokes them.
type FoundKeys struct {
	Keys     []FoundKey     `json:"keys"`
	Problems []KeysProblem  `json:"problems"`
	Offline  []cluster.Name `json:"offline"` // nodes that were not asked
	// Sources are settings by which sshd accepts further keys, such as AuthorizedKeysCommand.
	Sources []KeysProblem `json:"sources,omitempty"`

	Administrators []string `json:"administrators"` // names of all, whether or not they have SSH keys
	// Removed are the former administrators. It is nil from a master of 0.3.0 or earlier, which
	// does not set FoundKey.Revoked either.
	Removed []Revocation `json:"removed"`
}

// Revocation says whose access has ended, and when.
type Revocation struct {
	Holder remaining.Holder `json:"holder"`
	Time   time.Time        `json:"time"`
}

// AuthorizedKeys are the valid SSH keys of people, for a file that Rolekey does not manage.
type AuthorizedKeys struct {
	Lines   []string     `json:"lines"` // of authorized_keys, without newlines
	LeftOut []OmittedKey `json:"left_out"`
}

// OmittedKey is an administrator's SSH key that an export lacks.
type OmittedKey struct {
	Name        string `json:"name"`
	Fingerprint string `json:"fingerprint"`
	Reason      string `json:"reason"` // for people
}

// FoundKey is one key, and all lines in which it stands.
type FoundKey struct {
	Key           string      `json:"key"` // as in a .pub file, without a comment
	Fingerprint   string      `json:"fingerprint"`
	Administrator string      `json:"administrator"` // whose key it is; "": nobody's in the list
	Node          string      `json:"node"`          // the candidate whose key it is; "": none's
	Unfit         string      `json:"unfit"`         // for people: why no administrator can have it; "": one can
	Lines         []FoundLine `json:"lines"`
	Revoked       *Revocation `json:"revoked,omitempty"` // set if the key was revoked, or its access has expired
	// Machines are the present and removed nodes on which root has the private half as a default key.
	Machines []cluster.Name `json:"machines,omitempty"`
}

// FoundLine is a line of a file that sshd reads for root.
type FoundLine struct {
	Node    cluster.Name `json:"node"`
	File    string       `json:"file"`
	Line    int          `json:"line"` // from 1
	Comment string       `json:"comment"`
	Options []string     `json:"options"`           // names of the options before the key
	Refuses bool         `json:"refuses,omitempty"` // the options give the key no access
	First   bool         `json:"first,omitempty"`   // sshd reads the line before Rolekey's
}

// KeysProblem says why the keys of a node are missing or incomplete.
type KeysProblem struct {
	Node    cluster.Name `json:"node"`
	Problem string       `json:"problem"` // for people
}
