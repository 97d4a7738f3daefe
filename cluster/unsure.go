package cluster

import (
	"context"
	"sync/atomic"
)

// This file records whether a request to the remote API may have changed the cluster although it has
// failed. The API then sets "unsure" in its error response.
//
// The record travels in the request's context, not in the error, because many functions between raft and
// the API replace an error by one with a better explanation. All functions are safe for concurrent use,
// and do nothing for a context that does not come from TrackUnsure.

type contextKey struct{}

// TrackUnsure returns a context for one request, which has not changed anything yet.
func TrackUnsure(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, new(atomic.Bool))
}

// MarkUnsure records that the request has made a change, or has begun one that may still take effect.
func MarkUnsure(ctx context.Context) { set(ctx, true) }

// ClearUnsure records that the request is known to have had no effect.
func ClearUnsure(ctx context.Context) { set(ctx, false) }

// IsUnsure reports whether Mark has been called for the request, and Clear has not been called since.
func IsUnsure(ctx context.Context) bool {
	marked, ok := ctx.Value(contextKey{}).(*atomic.Bool)
	return ok && marked.Load()
}

func set(ctx context.Context, value bool) {
	if marked, ok := ctx.Value(contextKey{}).(*atomic.Bool); ok {
		marked.Store(value)
	}
}
