package rpc

import (
	"errors"
	"time"

	"rolekey/cluster"
	"rolekey/internal/safetext"
)

// This file defines the messages of "noded probe", which tests whether a node accepts a call that only
// master candidates may make. The local daemon that holds the client certificate's private key makes
// the call, and returns only its outcome.

// ProbePath is the URL path of the probe endpoint on the Unix sockets of both daemons. POST a Request to
// noded, or a Target to masterd, to get a Result.
const ProbePath = "/local/v1/probe"

// ProbeCallLimit is the timeout for the test call to the probed node.
const ProbeCallLimit = 20 * time.Second

// Maximum lengths in bytes of ProbeResult.Code and ProbeResult.Reason, whose text may come from the probed node.
const (
	maxCode   = 64
	maxReason = 512
)

// LocalProbeRequest asks noded to probe a node. Node is the node's name as the user typed it.
type LocalProbeRequest struct {
	Node string `json:"node"`
}

// ProbeTarget identifies the node to probe, by the ID and the name under which the roster lists it.
type ProbeTarget struct {
	Node cluster.NodeID `json:"node"`
	Name cluster.Name   `json:"name"`
}

// ProbeCertificate is the kind of client certificate with which a probe call was made.
type ProbeCertificate string

// The kinds of client certificate: that of a master candidate, or the identity certificate that every
// node has.
const (
	ProbeAsCandidate ProbeCertificate = "candidate"
	ProbeAsNode      ProbeCertificate = "identity"
)

// ProbeOutcome describes how the probed node responded to the test call.
type ProbeOutcome string

// The possible outcomes of a probe.
const (
	ProbeAccepted ProbeOutcome = "accepted"
	ProbeRefused  ProbeOutcome = "refused"
	ProbeNoAnswer ProbeOutcome = "no_answer"
)

// ProbeResult describes a call and its outcome.
type ProbeResult struct {
	ProbeTarget
	Certificate ProbeCertificate `json:"certificate"`
	Digest      cluster.Digest   `json:"digest"`
	Outcome     ProbeOutcome     `json:"outcome"`
	Code        cluster.Code     `json:"code"`   // error code, if the node refused the call
	Reason      string           `json:"reason"` // why the call was not accepted
}

// DescribeProbeCall builds the Result of a probe call to the given target. der is the DER-encoded client
// certificate that was used, and err is the error that the call returned.
func DescribeProbeCall(to ProbeTarget, kind ProbeCertificate, der []byte, err error) ProbeResult {
	result := ProbeResult{
		ProbeTarget: to,
		Certificate: kind,
		Digest:      cluster.DigestOf(der),
		Outcome:     ProbeAccepted,
	}
	if err == nil {
		return result
	}

	failure, ok := errors.AsType[*cluster.Error](err)
	if !ok {
		failure = &cluster.Error{Message: err.Error()}
	}
	result.Outcome = ProbeNoAnswer
	result.Reason = safetext.Shorten(safetext.Line(failure.Message), maxReason)

	// Recognize a refusal by its request ID, which only errors from the server carry. The error code is
	// not enough, because the client produces the same codes, for example when it rejects the server's
	// certificate.
	if failure.RequestID != "" {
		result.Outcome = ProbeRefused
		result.Code = cluster.Code(safetext.Shorten(safetext.Line(string(failure.Code)), maxCode))
	}
	return result
}
