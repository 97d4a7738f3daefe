package core

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"strings"
	"syscall"

	"rolekey/cluster"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// ganetiClass maps error codes to the classes that Ganeti prints for unmet prerequisites. An error
// whose code is not listed is printed as an execution error, unless describeFailure has a special case
// for it.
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

// These messages are worded exactly as in Ganeti, because scripts search for them.
const (
	plainPreamble     = "Failure: "
	executionPreamble = "Failure: command execution error:\n"
	prereqPreamble    = "Failure: prerequisites not met for this operation:\nerror type: %s, error details:\n"
	drainedText       = "the job queue is marked for drain and doesn't accept new requests"
)

// failure is an error message, split into the parts that PrintError prints.
type failure struct {
	preamble   string // Ganeti-style prefix, used when the output is not a terminal
	text, hint string
}

// PrintError prints why a command failed. It uses a brief form if w is a terminal, and Ganeti's format
// otherwise.
func PrintError(w io.Writer, err error) {
	if exit, ok := errors.AsType[*console.ExitError](err); ok {
		if exit.Text != "" {
			fmt.Fprintln(w, console.AdaptProse(w, exit.Text))
		}
		return
	}
	if errors.Is(err, context.Canceled) {
		fmt.Fprintln(w, "Aborted.")
		return
	}

	f := describeFailure(err)
	if console.IsTerminal(w) {
		f.preamble = "Error: "
		f.text = shortenCallError(f.text, err)
	}

	fmt.Fprintln(w, console.AdaptProse(w, f.preamble+f.text))
	if hint := strings.TrimSpace(f.hint); hint != "" {
		fmt.Fprintln(w, console.AdaptProse(w, "hint: "+console.EscapeBlock(hint)))
	}
}

func describeFailure(err error) failure {
	var misuse console.UsageError
	var unknownField *console.UnknownFieldError
	var prereq *PrereqError
	var veto HooksError
	var coded *cluster.Error

	switch {
	case errors.As(err, &misuse):
		return failure{text: misuse.Error()}
	case errors.As(err, &unknownField):
		return failure{text: unknownField.Error()}
	case errors.As(err, &prereq):
		return failure{fmt.Sprintf(prereqPreamble, prereq.Class), console.EscapeBlock(prereq.Text), prereq.Hint}
	case errors.As(err, &veto):
		return failure{plainPreamble, console.EscapeBlock(string(veto)), ""}
	case !errors.As(err, &coded):
		return failure{executionPreamble, console.EscapeBlock(err.Error()), ""}
	case coded.Code == cluster.CodeHooksFailed:
		return failure{plainPreamble, console.EscapeBlock(coded.Message), ""}
	case client.IsSilent(err):
		return failure{"", coded.Message, coded.Hint}
	case coded.Code == cluster.CodeQueueDrained:
		return failure{plainPreamble, drainedText, coded.Hint}
	}

	f := failure{executionPreamble, console.EscapeBlock(ExtractMessage(err, coded)), coded.Hint}
	if class := ganetiClass[coded.Code]; class != "" {
		f.preamble = fmt.Sprintf(prereqPreamble, class)
	}
	return f
}

// shortenCallError shortens text, the message for err. If err wraps a *url.Error, it replaces that
// error's verbose text with a short description of the cause.
func shortenCallError(text string, err error) string {
	call, ok := errors.AsType[*url.Error](err)
	if !ok {
		return text
	}

	cause := call.Err.Error()
	switch errno, isErrno := errors.AsType[syscall.Errno](call); {
	case call.Timeout():
		cause = console.TimedOut
	case errors.Is(call, io.EOF), errors.Is(call, io.ErrUnexpectedEOF):
		cause = "the connection was closed"
	case errors.Is(call, fs.ErrNotExist):
		cause = "the daemon is not running"
	case isErrno:
		cause = errno.Error()
	}

	return strings.Replace(text, call.Error(), console.EscapeBlock(cause), 1)
}

// ExtractMessage returns the text of err in a shorter form. The parameter coded is a cluster.Error
// that err wraps, and its part of the text is reduced to its field Message. Context that was added
// by wrapping, such as a file name, is kept.
func ExtractMessage(err error, coded *cluster.Error) string {
	return strings.Replace(err.Error(), coded.Error(), coded.Message, 1)
}

// describeLostConnection rewords the error for a lost connection as "Result not known". It does so only
// if the user was warned that the change would close the command's SSH connection to the master. The
// lost connection is then expected, and does not mean that the change failed. Other errors are returned
// unchanged.
func (a *App) describeLostConnection(err error) error {
	isLost := IsUnanswered(err) || cluster.CodeOf(err) == cluster.CodeUnavailable
	if !a.EndsOwnConnection || a.link == nil || !isLost {
		return err
	}
	f := describeFailure(err)
	text := "Result not known: " + f.text
	if f.hint != "" {
		text += "\nhint: " + console.EscapeBlock(f.hint)
	}
	return &console.ExitError{Code: FindExitCode(err), Text: text}
}
