// Package unchecked describes the checks of a node that gave no answer.
//
// Each check for remaining access has three results: yes, no, and not known. An error, a time limit
// or a guess gives the third. A node reports it as a [Check], and the master then does not say "none".
package unchecked

// Kind says which check gave no answer. A kind that the master does not know counts, too.
type Kind string

// The kinds of checks.
const (
	// Directory: accounts also come from a directory service, whose accounts cannot be listed.
	Directory Kind = "directory"
	// Home: a key file of an account was neither read nor found to be missing.
	Home Kind = "home"
	// SSHD: a listener was silent twice, refused a valid key, or could not be asked.
	SSHD Kind = "sshd"
	// Processes: the processes that sessions have left could not all be listed.
	Processes Kind = "processes"
	// Connection: nothing says how an open connection to an account that can become root logged in.
	// Without a subject, the connections to such accounts could not be listed.
	Connection Kind = "connection"
)

// Property is a lasting property of a site that keeps a check from giving an answer. It is no fault, and
// repeating the check does not help.
type Property string

// The lasting properties.
const (
	// DirectoryService: the machine takes accounts from a service such as LDAP.
	DirectoryService Property = "directory-service"
	// RefusesProbe: sshd refuses even a valid key when noded offers it, as with AllowUsers.
	RefusesProbe Property = "refuses-probe"
	// CertAuthority: an account that cannot become root has a line with cert-authority. Its key files
	// were read in full.
	CertAuthority Property = "cert-authority"
	// NoSystemd: the machine does not run systemd.
	NoSystemd Property = "no-systemd"
)

var kindOfProperty = map[Property]Kind{
	DirectoryService: Directory,
	RefusesProbe:     SSHD,
	CertAuthority:    Home,
	NoSystemd:        Processes,
}

// Check is one check whose result is not known.
type Check struct {
	Kind Kind `json:"kind"`
	// Subject is the directory service, the account or the listener. It may be empty.
	Subject string `json:"subject,omitempty"`
	// Reason is for people. Like Subject it is the node's text, and may not be printable.
	Reason string `json:"reason,omitempty"`
	// Lasting is set if such a property is the only reason. Releases up to 0.7.0 never set it.
	Lasting Property `json:"lasting,omitempty"`
}

// IsLasting reports whether a lasting property of the site explains the check. A property that this
// release does not know, or that belongs to another kind of check, explains nothing.
func (c Check) IsLasting() bool {
	kind, isKnown := kindOfProperty[c.Lasting]
	return isKnown && kind == c.Kind
}
