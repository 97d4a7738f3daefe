package redact

import (
	"context"
	"errors"

	"rolekey/cluster"
)

// DetailedError is an error with details that only root and authenticated users may see. It behaves
// like the error in its Public field; the details are available through RevealDetails.
type DetailedError struct {
	Public   *cluster.Error
	Describe func(context.Context) Details // computes the details, and may query other nodes to do so
}

// Details holds the additional information about an error that is shown to authenticated callers.
type Details struct {
	Text string // appended to the error's message
	Hint string // if not empty, replaces the error's hint
}

// Error implements error.
func (e *DetailedError) Error() string { return e.Public.Error() }

// Unwrap returns the public error, without the details.
func (e *DetailedError) Unwrap() error { return e.Public }

// RevealDetails returns the details of an error, if it has any.
func RevealDetails(ctx context.Context, err error) Details {
	if e, ok := errors.AsType[*DetailedError](err); ok {
		return e.Describe(ctx)
	}
	return Details{}
}
