package core

import (
	"context"
	"errors"
	"net/url"

	"rolekey/cluster"
	"rolekey/tools/console"
)

// exitOf assigns separate exit codes to the errors that scripts must be able to distinguish.
var exitOf = map[cluster.Code]int{
	cluster.CodeNoQuorum:  console.ExitNoQuorum,
	cluster.CodeNoMap:     console.ExitNoCluster,
	cluster.CodeNotMaster: console.ExitNotMaster,
}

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
var ErrNodedSilent = &console.ExitError{
	Code: console.ExitFailed,
	Text: "Cannot communicate with the node daemon.\n" +
		"Is the process running and listening for connections?\nhint: systemctl start rolekey-noded",
}

// IsUnanswered reports whether err means that a daemon on this machine sent no response at all, as
// opposed to an error response.
func IsUnanswered(err error) bool {
	var call *url.Error
	return errors.As(err, &call) && !errors.Is(err, context.Canceled)
}

// FindExitCode returns the exit code for err, which is console.ExitOK if err is nil.
func FindExitCode(err error) int {
	if err == nil {
		return console.ExitOK
	}

	if exit, ok := errors.AsType[*console.ExitError](err); ok {
		return exit.Code
	}
	if errors.As(err, new(*console.UnknownFieldError)) {
		return console.ExitUnknownField
	}
	if code, ok := exitOf[cluster.CodeOf(err)]; ok {
		return code
	}
	return console.ExitFailed
}
