package stall

import (
	"errors"
	"fmt"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
)

// Hints for the errors that occur when the voters' clocks disagree.
const (
	SetClockHint            = "set the clocks (" + clocks.StepCommand + "), and start any voter that is down"
	RevokeDespiteClocksHint = SetClockHint + "; until then, noded deny NAME on each node locks a person out, " +
		"and if you no longer trust a candidate, gnt-cluster evict NODE on each other voter makes them reject it"
)

// IsClockRefusal reports whether err means that a voter has refused to sign because its clock disagrees with
// the master's. Every release signals this with CodeBadFormat, which a well-formed signing request gets
// for no other reason.
func IsClockRefusal(err error) bool {
	return errors.Is(err, &cluster.Error{Code: cluster.CodeBadFormat}) || errors.As(err, new(*ClockError))
}

// ClockError says that no majority of the voters agrees with the master's clock. Its code is no_quorum.
type ClockError struct {
	Readings string // description of the voters' clocks, from ClockReadings.Describe
	Outcome  string // what has become of the request; may be empty
}

// Error implements error.
func (e *ClockError) Error() string { return e.Unwrap().Error() }

// Unwrap returns the cluster error, with its hint, that is shown to the user.
func (e *ClockError) Unwrap() error {
	text := "no majority of the voters agrees with the master's clock: " + e.Readings
	if e.Outcome != "" {
		text += "; " + e.Outcome
	}
	return cluster.Errorf(cluster.CodeNoQuorum, "%s", text).WithHint(RevokeDespiteClocksHint)
}

// RefuseRequest returns the error for a request that is rejected, before anything was committed,
// because the voters' clocks disagree.
func (s ClockReadings) RefuseRequest() error {
	return &ClockError{Readings: s.Describe(), Outcome: "this request has changed nothing"}
}

// SetOutcome returns a copy of err with the given Outcome if err is an *Error. It returns any other
// error unchanged.
func SetOutcome(err error, outcome string) error {
	if e, ok := errors.AsType[*ClockError](err); ok {
		return &ClockError{Readings: e.Readings, Outcome: outcome}
	}
	return err
}

// NameWaitingJob adds a note to err, using SetOutcome. The note says that the given job is already
// queued, and will continue once the clocks agree.
func NameWaitingJob(err error, job int64) error {
	return SetOutcome(err, fmt.Sprintf("job %d is committed, and what it has not done yet follows when the clocks agree", job))
}
