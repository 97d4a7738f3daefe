// Package probe has the messages of "noded probe", which tests whether a node accepts a call that only
// master candidates may make. The daemon that holds the key makes the call, and returns only its outcome.
package probe

import (
	"errors"
	"time"

	"rolekey/cluster"
	"rolekey/internal/safetext"
)

// Path is on both daemons' sockets. POST a Request to noded, or a Target to masterd, to get a Result.
const Path = "/local/v1/probe"

// CallLimit is how long a node may take to answer.
const CallLimit = 20 * time.Second

// Limits of what another node says, in bytes.
const (
	maxCode   = 64
	maxReason = 512
)

// Request names a node as the user did.
type Request struct {
	Node string `json:"node"`
}

// Target is a node of the roster.
type Target struct {
	Node cluster.NodeID `json:"node"`
	Name cluster.Name   `json:"name"`
}

// Certificate is the kind of the caller's certificate.
type Certificate string

// The kinds of certificates.
const (
	Candidate Certificate = "candidate"
	Identity  Certificate = "identity"
)

// Outcome says what the target did.
type Outcome string

// The outcomes.
const (
	Accepted Outcome = "accepted"
	Refused  Outcome = "refused"
	NoAnswer Outcome = "no_answer"
)

// Result describes a call and its outcome.
type Result struct {
	Target
	Certificate Certificate    `json:"certificate"`
	Digest      cluster.Digest `json:"digest"`
	Outcome     Outcome        `json:"outcome"`
	Code        cluster.Code   `json:"code"`   // of a refusal
	Reason      string         `json:"reason"` // why the call was not accepted
}

// DescribeCall returns the result of a call that used the certificate der and returned err.
func DescribeCall(to Target, kind Certificate, der []byte, err error) Result {
	result := Result{
		Target:      to,
		Certificate: kind,
		Digest:      cluster.DigestOf(der),
		Outcome:     Accepted,
	}
	if err == nil {
		return result
	}

	failure, ok := errors.AsType[*cluster.Error](err)
	if !ok {
		failure = &cluster.Error{Message: err.Error()}
	}
	result.Outcome = NoAnswer
	result.Reason = safetext.Shorten(safetext.Line(failure.Message), maxReason)

	// Only a server's refusal has a request ID. The code cannot tell: the client uses the same codes,
	// for example when it rejects the server's certificate.
	if failure.RequestID != "" {
		result.Outcome = Refused
		result.Code = cluster.Code(safetext.Shorten(safetext.Line(string(failure.Code)), maxCode))
	}
	return result
}
