package cli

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

// usageError is an error in the command line.
type usageError string

// Error implements error.
func (e usageError) Error() string { return string(e) }

func usageErrorf(format string, args ...any) error { return usageError(fmt.Sprintf(format, args...)) }

// exitError ends the command with an exit code. The text may already be printed.
type exitError struct {
	code int
	text string
}

// Error implements error.
func (e *exitError) Error() string { return e.text }

// prereqError is the error of a job that was refused before it changed anything.
type prereqError struct {
	class, text, hint string
}

// Error implements error.
func (e *prereqError) Error() string { return e.text }

// hooksError is the error of a change that the administrator's scripts refused.
type hooksError string

// Error implements error.
func (e hooksError) Error() string { return string(e) }

// drainedText is Ganeti's text for a queue that accepts no jobs.
const drainedText = "Failure: the job queue is marked for drain and doesn't accept new requests"

// errNodedSilent is the error if the node daemon does not answer.
var errNodedSilent = &exitError{ExitFailed, "Cannot communicate with the node daemon.\nIs the process running and listening for connections?\nhint: systemctl start rolekey-noded"}

// isUnanswered reports whether a daemon on this machine gave no answer, not even a refusal.
func isUnanswered(err error) bool {
	var call *url.Error
	return errors.As(err, &call) && !errors.Is(err, context.Canceled)
}

// findExitCode returns the exit code for an error or nil.
func findExitCode(err error) int {
	var exit *exitError
	if err == nil {
		return ExitOK
	}
	if errors.As(err, &exit) {
		return exit.code
	}
	if errors.As(err, new(*output.UnknownFieldError)) {
		return ExitUnknownField
	}
	if code, ok := exitOf[cluster.CodeOf(err)]; ok {
		return code
	}
	return ExitFailed
}

// printError prints why a command failed, in Ganeti's form.
func printError(w io.Writer, err error) {
	var exit *exitError
	var misuse usageError
	var clientMisuse apiclient.UsageError
	var unknownField *output.UnknownFieldError
	var prereq *prereqError
	var veto hooksError
	var coded *cluster.Error
	switch {
	case errors.As(err, &exit):
		if exit.text != "" {
			fmt.Fprintln(w, exit.text)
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
		explainPrereq(w, prereq.class, prereq.text, prereq.hint)
	case errors.As(err, &veto):
		fmt.Fprintf(w, "Failure: %s\n", output.EscapeBlock(string(veto)))
	case errors.As(err, &coded):
		printCodedError(w, coded, extractMessage(err, coded))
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

// extractMessage returns the message of a coded error, with what was added to it on the way, such
// as the name of a file.
func extractMessage(err error, coded *cluster.Error) string {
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
