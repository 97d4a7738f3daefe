package client

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"rolekey/cluster"
	"rolekey/internal/slack"
)

// SkipLimit is how long a server may take to connect and complete the TLS handshake, if the client has
// another server to try. Tests shorten it.
var SkipLimit = 3 * time.Second

// ListURLs returns the URLs that the user has given for the remote API.
func (c *Client) ListURLs() []string { return slices.Clone(c.listed) }

// sendToAny makes one attempt at a request. It begins with the current server, and goes on to the other
// URLs that the user has given, as long as mayTryNext allows it. The server that takes the request
// becomes the current one.
func (c *Client) sendToAny(ctx context.Context, r *Request) error {
	current := c.URL()
	servers := slices.DeleteFunc(c.ListURLs(), func(url string) bool { return url == current })
	servers = slices.Insert(servers, 0, current)
	if len(servers) == 1 {
		return c.send(ctx, r)
	}

	var refusal error
	var unreached []error
	for i, server := range servers {
		// The last server gets the usual timeouts if nothing has answered yet, because the user's
		// network or resolver may be what is slow.
		attempt := *r
		attempt.server = server
		attempt.maySkip = i < len(servers)-1 || refusal != nil || c.answered.Load()

		err := c.send(ctx, &attempt)
		switch {
		case !mayTryNext(r, err):
			if !IsRetryable(err) {
				c.SetURL(server)
			}
			return err
		case errors.As(err, new(*unreachableError)):
			unreached = append(unreached, err)
		case refusal == nil, cluster.CodeOf(err) == cluster.CodeNotMaster:
			// Prefer the refusal of a server that knows the master.
			refusal = err
		}
	}

	if refusal != nil {
		return refusal
	}
	return joinUnreached(unreached)
}

// mayTryNext reports whether another server may succeed after the error err, and may get the request r
// without any risk that a change is made twice.
func mayTryNext(r *Request, err error) bool {
	isRead := r.Method == http.MethodGet
	if unreachable, ok := errors.AsType[*unreachableError](err); ok {
		return isRead || !unreachable.wasSent
	}

	refused, _ := errors.AsType[*notActiveMasterError](err)
	switch cluster.CodeOf(err) {
	case cluster.CodeMapStale:
		return true // the server has refused before it identified the caller
	case cluster.CodeNotMaster:
		return isRead || (refused != nil && !refused.body.Unsure)
	case cluster.CodeNoQuorum:
		return isRead
	}
	return false
}

// joinUnreached returns one error for servers of which none has answered. It is retryable if any of errs is.
func joinUnreached(errs []error) error {
	var lines []string
	var hint string
	for _, err := range errs {
		if e, ok := errors.AsType[*cluster.Error](err); ok {
			lines = append(lines, e.Message)
			hint = cmp.Or(hint, e.Hint)
		}
	}

	joined := &cluster.Error{Code: cluster.CodeUnavailable, Message: strings.Join(lines, ";\n"), Hint: hint}
	if slices.ContainsFunc(errs, IsRetryable) {
		return MarkRetryable(joined, SilenceLimit)
	}
	return joined
}

// unreachableError wraps the error for a server of the remote API that has not answered.
type unreachableError struct {
	error
	wasSent bool // the server was verified, and may have received the request
}

// Unwrap returns the cause for errors.As.
func (e *unreachableError) Unwrap() error { return e.error }

// errSkipped is the cause of a request that was abandoned after SkipLimit.
var errSkipped = errors.New("timed out while connecting")

// watchConnecting returns the context for sending r. The variable connected becomes true once the
// request has a connection to a verified server. If r.maySkip is set, the context is canceled unless
// that happens within SkipLimit. The caller must call stop.
func watchConnecting(ctx context.Context, r *Request, connected *atomic.Bool) (_ context.Context, stop func()) {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	if !r.maySkip {
		return ctx, func() {}
	}

	ctx, cancel := context.WithCancelCause(ctx)
	limit := time.AfterFunc(slack.Add(SkipLimit), func() {
		if !connected.Load() {
			cancel(errSkipped)
		}
	})
	return ctx, func() {
		limit.Stop()
		cancel(nil)
	}
}
