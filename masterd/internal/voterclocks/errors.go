package voterclocks

import (
	"errors"
	"fmt"

	"rolekey/cluster"
)

// Hints of errors that the voters' clocks cause.
const (
	SetHint    = "set the clocks (timedatectl, chronyc makestep), and start any voter that is down"
	RevokeHint = SetHint + "; until then, noded deny NAME on each node locks a person out, " +
		"and gnt-cluster evict NODE on each other voter makes them reject a candidate"
)

// IsRefusal reports whether a voter has refused to sign because of the time. Every release answers
// that with this code, which a master's well-formed request gets for no other reason.
func IsRefusal(err error) bool {
	return errors.Is(err, &cluster.Error{Code: cluster.CodeBadFormat}) || errors.As(err, new(*Error))
}

// Error says that no majority of the voters agrees with the master's clock. Its code is no_quorum.
type Error struct {
	Readings string // from Survey.Describe
	Outcome  string // what has become of the request; may be empty
}

// Error implements error.
func (e *Error) Error() string { return e.Unwrap().Error() }

// Unwrap returns the error as it is shown.
func (e *Error) Unwrap() error {
	text := "no majority of the voters agrees with the master's clock: " + e.Readings
	if e.Outcome != "" {
		text += "; " + e.Outcome
	}
	return cluster.Errorf(cluster.CodeNoQuorum, "%s", text).WithHint(RevokeHint)
}

// RefuseRequest returns the error for a request of which nothing was committed.
func (s Survey) RefuseRequest() error {
	return &Error{Readings: s.Describe(), Outcome: "this request has changed nothing"}
}

// SetOutcome returns an Error with another outcome. It returns other errors as they are.
func SetOutcome(err error, outcome string) error {
	if e, ok := errors.AsType[*Error](err); ok {
		return &Error{Readings: e.Readings, Outcome: outcome}
	}
	return err
}

// NameWaitingJob is SetOutcome for a request whose job is in the queue.
func NameWaitingJob(err error, job int64) error {
	return SetOutcome(err, fmt.Sprintf("job %d is committed, and what it has not done yet follows when the clocks agree", job))
}
