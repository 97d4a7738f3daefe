package roles

import "fmt"

// Class is an error category as defined by Ganeti. It is reported in a failed job's result.
type Class string

// The classes that the planner uses.
const (
	WrongInput    Class = "wrong_input"
	WrongState    Class = "wrong_state"
	UnknownEntity Class = "unknown_entity"
	Environment   Class = "environment_error"
)

// PrereqError says why a request is refused before anything has changed. A job reports it
// as ["OpPrereqError", [Msg, Class]].
type PrereqError struct {
	Class Class
	Msg   string
	Hint  string // what to do instead; may be empty

	// fileMsg and fileHint, if set, replace Msg and Hint when the request comes from a team file, where
	// references to command-line options would not apply.
	fileMsg, fileHint string
}

// Error implements error.
func (e *PrereqError) Error() string { return e.Msg }

func refuse(class Class, format string, args ...any) *PrereqError {
	return &PrereqError{Class: class, Msg: fmt.Sprintf(format, args...)}
}

func (e *PrereqError) withFileMessage(format string, args ...any) *PrereqError {
	e.fileMsg = fmt.Sprintf(format, args...)
	return e
}

func (e *PrereqError) withFileHint(format string, args ...any) *PrereqError {
	e.fileHint = fmt.Sprintf(format, args...)
	return e
}

func (e *PrereqError) withHint(format string, args ...any) *PrereqError {
	e.Hint = fmt.Sprintf(format, args...)
	return e
}
