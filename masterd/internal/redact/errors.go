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
	Describe func(context.Context) string // it may ask other nodes
}

// Error implements error.
func (e *DetailedError) Error() string { return e.Public.Error() }

// Unwrap returns the refusal without the details.
func (e *DetailedError) Unwrap() error { return e.Public }

// RevealDetails returns the text that an authenticated caller gets after an error's message, or "".
func RevealDetails(ctx context.Context, err error) string {
	if e, ok := errors.AsType[*DetailedError](err); ok {
		return e.Describe(ctx)
	}
	return ""
}
