package redact

import (
	"context"
	"errors"

	"rolekey/cluster"
)

// DetailedError is a refusal with details that only root and authenticated users may read. Everything but
// RevealDetails treats it as Public.
type DetailedError struct {
	Public   *cluster.Error
	Describe func(context.Context) Details // it may ask other nodes
}

// Details are what an authenticated caller gets in addition to a refusal.
type Details struct {
	Text string // follows the message
	Hint string // replaces the hint, unless it is empty
}

// Error implements error.
func (e *DetailedError) Error() string { return e.Public.Error() }

// Unwrap returns the refusal without the details.
func (e *DetailedError) Unwrap() error { return e.Public }

// RevealDetails returns the details of an error, if it has any.
func RevealDetails(ctx context.Context, err error) Details {
	if e, ok := errors.AsType[*DetailedError](err); ok {
		return e.Describe(ctx)
	}
	return Details{}
}
