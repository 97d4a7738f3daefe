// Package judge reads the history of a run in which several clients changed a cluster while
// faults happened, and says which promises were broken.
//
// A History is plain data. The package imports nothing of Rolekey, so that it cannot share a
// mistake with what it judges; tests/floors checks that.
package judge

import (
	"fmt"
	"time"
)

// History is the record of one run. All times count from its start.
type History struct {
	// Pool is the size of the candidate pool. With more than one, the cluster promotes nodes by
	// itself.
	Pool int
	// Lease bounds how long a node that was not told of a revocation trusts a caller, and
	// SSHLease how long its sshd trusts a key.
	Lease, SSHLease time.Duration
	// Start holds the values of the registers at the start. A register that is missing is "".
	Start map[string]string

	Ops         []Op
	Looks       []Look
	Credentials []Credential
	Calls       []Call
	Listings    []Listing
	Openings    []Opening
	Dismissed   []Entry // root knows of these, and has taken them off the list
	Denials     []Denial
	Maps        []Map
	Lines       []Line
	Jobs        []Job
	Restores    []Restore
	Ends        []End

	// Scoped are the people who have a scope, and Tags those that scopes may name.
	Scoped, Tags []string
	Candidacies  []Candidacy
	Settled      time.Duration // no fault lasted beyond it; zero: it is not known
}

// Answer says how a command ended, as far as its client knows.
type Answer string

// Answers. A command without an answer may take effect at any later time, or never.
const (
	Done    Answer = "done"
	Failed  Answer = "failed"
	Unknown Answer = "unknown"
)

// Op is one command. It gives a register a value. The names of registers begin with what they are
// about: role/NODE, person/NAME, grant/NODE, setting/NAME. Commands about nothing that can be read
// afterwards, such as renewals, have other names.
type Op struct {
	Client     int
	Key, Value string
	Begin, End time.Duration // End is not used if the answer is Unknown
	Answer     Answer
	Late       []Late        // nodes that had not confirmed the change
	Text       string        // what the cluster said
	Output     *Output       // nil: it gave no list of remaining access
	Facts      map[Fact]bool // that it makes true or false
	Remote     bool          // it came over the network
}

// Late is a node that had not confirmed a revocation, and when it ends the trust by itself. Nil
// means never.
type Late struct {
	Node              string
	RPC, SSH, Service *time.Duration
}

// Look is one reading of all registers that begin with Kind.
type Look struct {
	Client     int
	Kind       string
	Begin, End time.Duration
	Values     map[string]string // by the whole name of the register
}

// Credential is a key or certificate that belongs to the value of a register, with the time at
// which somebody copied it.
type Credential struct {
	ID          string
	Key, Value  string // the register, and the value that the credential comes with
	Taken       time.Duration
	Fingerprint string // of an SSH key
}

// Ways to use a credential.
const (
	RPC     = "rpc"
	SSH     = "ssh"
	Service = "service"
	Session = "open session"
	Shared  = "idle shared connection" // a new session in it
	Process = "process"                // that a session has left running
	Unlock  = "recipient key"          // against a locked disk
)

// Call is one use of a credential on a node.
type Call struct {
	Credential string
	Way        string
	Node       string
	Begin, End time.Duration
	Accepted   bool
}

// Map is a map that a node accepted.
type Map struct {
	Node           string
	Epoch, Version uint64
	Hash           string
}

// Line is a line that an administrator wrote into a node's authorized_keys.
type Line struct {
	Node, Text string
	At         time.Duration
}

// Restore is a disk that was put back to an older copy. Nil for Until means that the node did not
// catch up while credentials were tried.
type Restore struct {
	Node     string
	From, At time.Duration  // when the copy was made, and when it was put back
	Until    *time.Duration // when the node had enforced the newest map of that time
}

// Job is a job at the end of the run.
type Job struct {
	ID     int64
	Status string
	Ended  bool
	Text   string

	Promoted []string // the nodes whose promotion the job announces
}

// End is what lies on a node at the end of the run, after all faults are over.
type End struct {
	Node   string
	Map    string            // hash of the map in force
	Values map[string]string // registers, as far as this node enforces them
	Keys   []string          // registers whose SSH keys root's authorized_keys holds; "?" is nobody's
	Lines  []string          // all other lines of authorized_keys
}

// String is one line for people.
func (o *Op) String() string {
	end := fmt.Sprintf("%9.3f", o.End.Seconds())
	if o.Answer == Unknown {
		end = "        ?"
	}
	text := fmt.Sprintf("%9.3f %s  client %d: %s=%s: %s", o.Begin.Seconds(), end, o.Client, o.Key, o.Value, o.Answer)
	if o.Remote {
		text += " over RAPI"
	}
	for _, l := range o.Late {
		text += ", not yet on " + l.Node
	}
	if o.Output != nil {
		text += fmt.Sprintf(", %d remaining", len(o.Output.Entries))
	}
	if o.Text != "" {
		text += fmt.Sprintf(" (%.200s)", o.Text)
	}
	return text
}
