package core

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"rolekey/cluster"
	"rolekey/tools/console"
)

// Exit codes.
const (
	ExitOK           = 0
	ExitFailed       = 1
	ExitPending      = 3  // the change is committed, but not yet effective on all nodes
	ExitNoQuorum     = 4  // the cluster has no quorum to make decisions
	ExitNoCluster    = 5  // this machine is in no cluster
	ExitNotMaster    = 11 // another node is the master
	ExitNodeSetup    = 12 // a node could not be set up
	ExitDeclined     = 13 // the confirmation was declined
	ExitUnknownField = 14
)

// exitOf assigns separate exit codes to the errors that scripts must be able to distinguish.
var exitOf = map[cluster.Code]int{
	cluster.CodeNoQuorum:  ExitNoQuorum,
	cluster.CodeNoMap:     ExitNoCluster,
	cluster.CodeNotMaster: ExitNotMaster,
}

// UsageError is an error in the command line.
type UsageError string

// Error implements error.
func (e UsageError) Error() string { return string(e) }

// UsageErrorf formats a UsageError.
func UsageErrorf(format string, args ...any) error { return UsageError(fmt.Sprintf(format, args...)) }

// ExitError ends the command with a specific exit code. Text may be empty if the command has already
// printed its message.
type ExitError struct {
	Code int
	Text string
}

// Error implements error.
func (e *ExitError) Error() string { return e.Text }

// PrereqError is the error of a job that was refused before it changed anything.
type PrereqError struct {
	Class, Text, Hint string
}

// Error implements error.
func (e *PrereqError) Error() string { return e.Text }

// HooksError is the error for a change that the administrator's hook scripts have vetoed.
type HooksError string

// Error implements error.
func (e HooksError) Error() string { return string(e) }

// ErrNodedSilent is the error if the node daemon does not answer.
var ErrNodedSilent = &ExitError{
	ExitFailed,
	"Cannot communicate with the node daemon.\n" +
		"Is the process running and listening for connections?\nhint: systemctl start rolekey-noded",
}

// IsUnanswered reports whether err means that a daemon on this machine sent no response at all, as
// opposed to an error response.
func IsUnanswered(err error) bool {
	var call *url.Error
	return errors.As(err, &call) && !errors.Is(err, context.Canceled)
}

// FindExitCode returns the exit code for err, which is ExitOK if err is nil.
func FindExitCode(err error) int {
	var exit *ExitError
	if err == nil {
		return ExitOK
	}

	if errors.As(err, &exit) {
		return exit.Code
	}
	if errors.As(err, new(*console.UnknownFieldError)) {
		return ExitUnknownField
	}
	if code, ok := exitOf[cluster.CodeOf(err)]; ok {
		return code
	}
	return ExitFailed
}
