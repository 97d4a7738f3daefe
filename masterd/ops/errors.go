package ops

import (
	"fmt"

	"rolekey/cluster"
	"rolekey/masterd/roles"
)

// ErrUnreadable is the error for a stored operation that cannot be decoded.
var ErrUnreadable = &roles.PrereqError{Class: roles.WrongInput, Msg: "The opcode is not readable"}

// Prereq returns a Ganeti-style prerequisite error, which means that a request was refused before it
// changed anything.
func Prereq(class roles.Class, format string, args ...any) *roles.PrereqError {
	return &roles.PrereqError{Class: class, Msg: fmt.Sprintf(format, args...)}
}

// AsPrereq converts an error with which the state refused a command into a roles.PrereqError. It
// returns other errors unchanged.
func AsPrereq(err error) error {
	class := map[cluster.Code]roles.Class{
		cluster.CodeConflict: roles.WrongState, cluster.CodeBadFormat: roles.WrongInput, cluster.CodeTooLarge: roles.WrongInput,
	}[cluster.CodeOf(err)]
	if class == "" {
		return err
	}
	return &roles.PrereqError{Class: class, Msg: err.Error(), Hint: cluster.HintOf(err)}
}

// forbid returns the error for an operation that remote callers may not request. Its hint lists the
// commands to run instead as root on the master.
func forbid(text, commands string) error {
	return cluster.Errorf(cluster.CodeForbidden, "%s", text).WithHint("on the master, as root: %s", commands)
}

// InputError reports an invalid request for an operation that runs without a job. The API responds with
// HTTP status 400.
type InputError struct{ text string }

// Error implements error.
func (e *InputError) Error() string { return e.text }

// RefuseInput returns an [*InputError].
func RefuseInput(format string, args ...any) error { return &InputError{fmt.Sprintf(format, args...)} }
