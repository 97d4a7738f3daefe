package ops

import (
	"fmt"

	"rolekey/cluster"
	"rolekey/masterd/roles"
)

// ErrUnreadable is the error for a stored operation that cannot be decoded.
var ErrUnreadable = &roles.PrereqError{Class: roles.WrongInput, Msg: "The opcode is not readable"}

// Prereq returns Ganeti's error for a request that changed nothing.
func Prereq(class roles.Class, format string, args ...any) *roles.PrereqError {
	return &roles.PrereqError{Class: class, Msg: fmt.Sprintf(format, args...)}
}

// AsPrereq turns the state's refusal of a command into such an error.
func AsPrereq(err error) error {
	class := map[cluster.Code]roles.Class{
		cluster.CodeConflict: roles.WrongState, cluster.CodeBadFormat: roles.WrongInput, cluster.CodeTooLarge: roles.WrongInput,
	}[cluster.CodeOf(err)]
	if class == "" {
		return err
	}
	return &roles.PrereqError{Class: class, Msg: err.Error(), Hint: cluster.HintOf(err)}
}

// forbid returns the API's answer to a remote caller, with the commands that root has instead.
func forbid(text, commands string) error {
	return cluster.Errorf(cluster.CodeForbidden, "%s", text).WithHint("on the master, as root: %s", commands)
}

// InputError refuses the request of an operation without a job. The API answers it with status 400.
type InputError struct{ text string }

// Error implements error.
func (e *InputError) Error() string { return e.text }

// RefuseInput returns an [*InputError].
func RefuseInput(format string, args ...any) error { return &InputError{fmt.Sprintf(format, args...)} }
