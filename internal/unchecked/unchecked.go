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

// Check is one check whose result is not known.
type Check struct {
	Kind Kind `json:"kind"`
	// Subject is the directory service, the account or the listener. It may be empty.
	Subject string `json:"subject,omitempty"`
	// Reason is for people. Like Subject it is the node's text, and may not be printable.
	Reason string `json:"reason,omitempty"`
}
