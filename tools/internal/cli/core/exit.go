package core

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"

	"rolekey/cluster"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/output"
)

// Exit codes.
const (
	ExitOK           = 0
	ExitFailed       = 1
	ExitPending      = 3  // committed, not yet effective on all nodes
	ExitNoQuorum     = 4  // the cluster cannot decide
	ExitNoCluster    = 5  // this machine is in no cluster
	ExitNotMaster    = 11 // another node is the master
	ExitNodeSetup    = 12 // a node could not be set up
	ExitDeclined     = 13 // the confirmation was declined
	ExitUnknownField = 14
)

// exitOf maps error codes that scripts must distinguish to exit codes.
var exitOf = map[cluster.Code]int{
	cluster.CodeNoQuorum:  ExitNoQuorum,
	cluster.CodeNoMap:     ExitNoCluster,
	cluster.CodeNotMaster: ExitNotMaster,
}

// ganetiClass maps error codes to Ganeti's error classes. Errors without a class happened
// during the execution.
var ganetiClass = map[cluster.Code]string{
	cluster.CodeNotFound:          "unknown_entity",
	cluster.CodeAlreadyExists:     "already_exists",
	cluster.CodeConflict:          "wrong_state",
	cluster.CodeBadFormat:         "wrong_input",
	cluster.CodeTooLarge:          "wrong_input",
	cluster.CodeUnsupportedFormat: "wrong_input",
	cluster.CodeNotMaster:         "wrong_input",
	cluster.CodeNoMap:             "environment_error",
	cluster.CodeBusy:              "temp_insufficient_resources",
}

// UsageError is an error in the command line.
type UsageError string

// Error implements error.
func (e UsageError) Error() string { return string(e) }

// UsageErrorf formats a UsageError.
func UsageErrorf(format string, args ...any) error { return UsageError(fmt.Sprintf(format, args...)) }

// ExitError ends the command with an exit code. The text may already be printed.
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

// HooksError is the error of a change that the administrator's scripts refused.
type HooksError string

// Error implements error.
func (e HooksError) Error() string { return string(e) }

// drainedText is Ganeti's text for a queue that accepts no jobs.
const drainedText = "Failure: the job queue is marked for drain and doesn't accept new requests"

// ErrNodedSilent is the error if the node daemon does not answer.
var ErrNodedSilent = &ExitError{ExitFailed, "Cannot communicate with the node daemon.\nIs the process running and listening for connections?\nhint: systemctl start rolekey-noded"}

// IsUnanswered reports whether a daemon on this machine gave no answer, not even a refusal.
func IsUnanswered(err error) bool {
	var call *url.Error
	return errors.As(err, &call) && !errors.Is(err, context.Canceled)
}

// FindExitCode returns the exit code for an error or nil.
func FindExitCode(err error) int {
	var exit *ExitError
	if err == nil {
		return ExitOK
	}
	if errors.As(err, &exit) {
		return exit.Code
	}
	if errors.As(err, new(*output.UnknownFieldError)) {
		return ExitUnknownField
	}
	if code, ok := exitOf[cluster.CodeOf(err)]; ok {
		return code
	}
	return ExitFailed
}

// PrintError prints why a command failed, in Ganeti's form.
func PrintError(w io.Writer, err error) {
	var exit *ExitError
	var misuse UsageError
	var clientMisuse apiclient.UsageError
	var unknownField *output.UnknownFieldError
	var prereq *PrereqError
	var veto HooksError
	var coded *cluster.Error
	switch {
	case errors.As(err, &exit):
		if exit.Text != "" {
			fmt.Fprintln(w, exit.Text)
		}
	case errors.As(err, &misuse):
		fmt.Fprintln(w, misuse.Error())
	case errors.As(err, &clientMisuse):
		fmt.Fprintln(w, clientMisuse.Error())
	case errors.As(err, &unknownField):
		fmt.Fprintln(w, unknownField.Error())
	case errors.Is(err, context.Canceled):
		fmt.Fprintln(w, "Aborted.")
	case errors.As(err, &prereq):
		explainPrereq(w, prereq.Class, prereq.Text, prereq.Hint)
	case errors.As(err, &veto):
		fmt.Fprintf(w, "Failure: %s\n", output.EscapeBlock(string(veto)))
	case errors.As(err, &coded):
		printCodedError(w, coded, ExtractMessage(err, coded))
	default:
		fmt.Fprintf(w, "Failure: command execution error:\n%s\n", output.EscapeBlock(err.Error()))
	}
}

func printCodedError(w io.Writer, coded *cluster.Error, text string) {
	switch class := ganetiClass[coded.Code]; {
	case coded.Code == cluster.CodeHooksFailed:
		fmt.Fprintf(w, "Failure: %s\n", output.EscapeBlock(coded.Message))
		return
	case coded.Message == apiclient.ErrSilent.Message:
		fmt.Fprintln(w, coded.Message)
	case coded.Code == cluster.CodeQueueDrained:
		fmt.Fprintln(w, drainedText)
	case class != "":
		explainPrereq(w, class, text, "")
	default:
		fmt.Fprintf(w, "Failure: command execution error:\n%s\n", output.EscapeBlock(text))
	}
	printHint(w, coded.Hint)
}

// ExtractMessage returns the message of a coded error, with what was added to it on the way, such
// as the name of a file.
func ExtractMessage(err error, coded *cluster.Error) string {
	return strings.Replace(err.Error(), coded.Error(), coded.Message, 1)
}

func explainPrereq(w io.Writer, class, text, hint string) {
	fmt.Fprintf(w, "Failure: prerequisites not met for this operation:\nerror type: %s, error details:\n%s\n", class, output.EscapeBlock(text))
	printHint(w, hint)
}

func printHint(w io.Writer, hint string) {
	if hint = strings.TrimSpace(hint); hint != "" {
		fmt.Fprintf(w, "hint: %s\n", output.EscapeBlock(hint))
	}
}
