package console

import "fmt"

// The exit codes of all shipped programs.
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

// UsageError reports a mistake by the user, usually in the command line. Its text is the complete
// message to print.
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

// ErrDeclined ends a command whose question the user has not answered with yes.
var ErrDeclined = &ExitError{Code: ExitDeclined, Text: "Declined; nothing was changed."}
