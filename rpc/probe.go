package rpc

import (
	"rolekey/cluster"
	"rolekey/internal/report/fault"
)

// MaxProbeTargets is the largest number of targets in one probe.
const MaxProbeTargets = 64

// ProbeRequest asks a node to try calls and logins that the targets must refuse.
// The node looks up the addresses of the targets itself, so the request cannot make
// it contact anybody else.
type ProbeRequest struct {
	// Calls lists the nodes whose RPC access control is tested. The probing node asks each for data
	// that only a candidate may read: once with its identity certificate, and once without a
	// certificate.
	Calls []cluster.NodeID `json:"calls"`

	// Logins lists the nodes whose sshd is tested with a newly generated key. The key is discarded
	// afterwards, so nobody can have authorized it.
	Logins []cluster.NodeID `json:"logins"`

	// OwnSSHD asks the node to test its own sshd.
	OwnSSHD *OwnSSHDProbe `json:"own_sshd,omitempty"`

	// Masterd, if set, asks the node to check that it can connect to the masterd of this candidate.
	Masterd cluster.NodeID `json:"masterd,omitzero"`
}

// OwnSSHDProbe asks a node to check that its own sshd refuses a newly generated key. The node connects
// from a loopback address.
type OwnSSHDProbe struct {
	// KeysOf lists candidates whose SSH keys the node tests as well. Keys that the node's map
	// authorizes are skipped.
	KeysOf []cluster.NodeID `json:"keys_of,omitempty"`
}

// OwnSSHDResult reports how a node's own sshd responded to the keys of an OwnSSHDProbe.
type OwnSSHDResult struct {
	// Stranger is sshd's answer to a newly generated key, which it must refuse.
	Stranger LoginOutcome `json:"stranger"`

	// Accepted lists the candidates for which sshd accepted a key in the test. The test connects from a
	// loopback address. So a candidate that is not listed may still be able to log in from its own
	// address.
	Accepted []cluster.NodeID `json:"accepted,omitempty"`
	Error    string           `json:"error,omitempty"` // why some keys could not be tested
}

// ProbeReply has one result for each target, in order.
type ProbeReply struct {
	Calls   []ProbedCall   `json:"calls"`
	Logins  []ProbedLogin  `json:"logins"`
	OwnSSHD *OwnSSHDResult `json:"own_sshd,omitempty"`

	MasterdError string `json:"masterd_error,omitempty"` // why ProbeRequest.Masterd did not answer
}

// ProbedCall holds the error codes with which a node refused two unauthorized test calls. A code is
// ProbeServed if the node wrongly served the call.
type ProbedCall struct {
	Node cluster.NodeID `json:"node"`

	// Identity is the error code for the call made with the probing node's identity certificate.
	Identity cluster.Code `json:"identity"`

	// Nothing is the error code for the call made without a certificate.
	Nothing cluster.Code `json:"nothing"`
	Error   string       `json:"error,omitempty"`
}

// ProbeServed is the code of a call that was not refused.
const ProbeServed cluster.Code = "served"

// LoginOutcome is the result of a test login with a key that sshd should refuse.
type LoginOutcome string

// The values of LoginOutcome.
const (
	LoginRefused   LoginOutcome = "refused"   // sshd asked for a public key and rejected it
	LoginAdmitted  LoginOutcome = "admitted"  // sshd allowed the unauthorized login
	LoginUndecided LoginOutcome = "undecided" // the connection ended before sshd accepted or rejected the key
	LoginCutOff    LoginOutcome = "cut_off"   // sshd could not be reached: it is firewalled or not listening
)

// ProbedLogin reports how one node's sshd responded to a test login with an unauthorized key.
type ProbedLogin struct {
	Node    cluster.NodeID `json:"node"`
	Outcome LoginOutcome   `json:"outcome"`
	Error   string         `json:"error,omitempty"`

	// AgeSeconds is the age of a cached result, rounded up, or 0 for a new result. A node does not
	// repeat a failing login within 15 seconds, and reports the previous result instead.
	AgeSeconds int `json:"age_seconds,omitempty"`

	// Fault is the machine-readable code for Error. Read it with ClassifyError.
	Fault fault.Code `json:"fault,omitempty"`
}
