package rpc

import (
	"rolekey/cluster"
	"rolekey/internal/finding/fault"
)

// MaxProbeTargets is the largest number of targets in one probe.
const MaxProbeTargets = 64

// ProbeRequest asks a node to try calls and logins that the targets must refuse.
// The node looks up the addresses of the targets itself, so the request cannot make
// it contact anybody else.
type ProbeRequest struct {
	// Calls are nodes whose noded the node asks for data that only a candidate may
	// read: once with its identity certificate, and once without a certificate.
	Calls []cluster.NodeID `json:"calls"`
	// Logins are nodes whose sshd is offered a new key. The key is deleted
	// afterwards, so nobody can have authorized it.
	Logins []cluster.NodeID `json:"logins"`
	// OwnSSHD is only for nodes that report NodeState.ProbesOwnSSHD. Others refuse it.
	OwnSSHD *OwnSSHDProbe `json:"own_sshd,omitempty"`
	// Masterd is a candidate whose masterd the node must be able to connect to. Nodes know it from
	// feature level 11 on.
	Masterd cluster.NodeID `json:"masterd,omitzero"`
}

// OwnSSHDProbe asks a node to offer a new key to its own sshd, from a loopback address.
type OwnSSHDProbe struct {
	// KeysOf are candidates whose keys it offers, too, unless its map authorizes them.
	KeysOf []cluster.NodeID `json:"keys_of,omitempty"`
}

// OwnSSHDResult says what the node's own sshd did.
type OwnSSHDResult struct {
	// Stranger is sshd's answer to a newly generated key, which it must refuse.
	Stranger LoginOutcome `json:"stranger"`
	// Accepted are the candidates of which it would accept a key. It may accept others from their
	// own addresses.
	Accepted []cluster.NodeID `json:"accepted,omitempty"`
	Error    string           `json:"error,omitempty"` // why some keys have no answer
}

// ProbeReply has one result for each target, in order.
type ProbeReply struct {
	Calls   []ProbedCall   `json:"calls"`
	Logins  []ProbedLogin  `json:"logins"`
	OwnSSHD *OwnSSHDResult `json:"own_sshd,omitempty"`

	MasterdError string `json:"masterd_error,omitempty"` // why ProbeRequest.Masterd did not answer
}

// ProbedCall says how a node answered. The code is ProbeServed if it served the
// call, which it must not do.
type ProbedCall struct {
	Node cluster.NodeID `json:"node"`
	// Identity is the answer to a call with the identity certificate.
	Identity cluster.Code `json:"identity"`
	// Nothing is the answer to a call without a certificate.
	Nothing cluster.Code `json:"nothing"`
	Error   string       `json:"error,omitempty"`
}

// ProbeServed is the code of a call that was not refused.
const ProbeServed cluster.Code = "served"

// LoginOutcome is the result of a login that must fail.
type LoginOutcome string

// The results of a login that must fail.
const (
	LoginRefused   LoginOutcome = "refused"   // sshd asked for a public key and did not take it
	LoginAdmitted  LoginOutcome = "admitted"  // it let the stranger in
	LoginUndecided LoginOutcome = "undecided" // the connection ended before that
	LoginCutOff    LoginOutcome = "cut_off"   // sshd could not be reached: a firewall, or nobody listens
)

// ProbedLogin says what an sshd did.
type ProbedLogin struct {
	Node    cluster.NodeID `json:"node"`
	Outcome LoginOutcome   `json:"outcome"`
	Error   string         `json:"error,omitempty"`
	// AgeSeconds is how old the result is, rounded up; 0: it is new. A node repeats
	// no failing login within 15 s, and reports the last result instead.
	AgeSeconds int `json:"age_seconds,omitempty"`
	// Fault is the code of Error. Read it with ClassifyError.
	Fault fault.Code `json:"fault,omitempty"`
}
