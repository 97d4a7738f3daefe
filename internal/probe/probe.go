// Package probe defines the messages of "noded probe", which tests whether a node accepts a call that
// only master candidates may make. The local daemon that holds the client certificate's private key
// makes the call, and returns only its outcome.
package probe

import (
	"errors"
	"time"

	"rolekey/cluster"
	"rolekey/internal/safetext"
)

// Path is the URL path of the probe endpoint on the Unix sockets of both daemons. POST a Request to
// noded, or a Target to masterd, to get a Result.
const Path = "/local/v1/probe"

// CallLimit is the timeout for the test call to the probed node.
const CallLimit = 20 * time.Second

// Maximum lengths in bytes of Result.Code and Result.Reason, whose text may come from the probed node.
const (
	maxCode   = 64
	maxReason = 512
)

// Request asks noded to probe a node. Node is the node's name as the user typed it.
type Request struct {
	Node string `json:"node"`
}

// Target identifies the node to probe, by the ID and the name under which the roster lists it.
type Target struct {
	Node cluster.NodeID `json:"node"`
	Name cluster.Name   `json:"name"`
}

// Certificate is the kind of client certificate with which a probe call was made.
type Certificate string

// The kinds of client certificate: that of a master candidate, or the identity certificate that every
// node has.
const (
	Candidate Certificate = "candidate"
	Identity  Certificate = "identity"
)

// Outcome describes how the probed node responded to the test call.
type Outcome string

// The possible outcomes of a probe.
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
	Code        cluster.Code   `json:"code"`   // error code, if the node refused the call
	Reason      string         `json:"reason"` // why the call was not accepted
}

// DescribeCall builds the Result of a probe call to the given target. der is the DER-encoded client
// certificate that was used, and err is the error that the call returned.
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

	// Recognize a refusal by its request ID, which only errors from the server carry. The error code is
	// not enough, because the client produces the same codes, for example when it rejects the server's
	// certificate.
	if failure.RequestID != "" {
		result.Outcome = Refused
		result.Code = cluster.Code(safetext.Shorten(safetext.Line(string(failure.Code)), maxCode))
	}
	return result
}
