package apiclient

import (
	"context"
	"errors"
	"net/http"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// Daemons that are starting, and a cluster that is electing a master, answer after a
// moment. So commands try again, at growing intervals up to this one.
const maxRetryPause = 250 * time.Millisecond

// How long commands try again. Tests use shorter times.
var (
	SilenceLimit     = 5 * time.Second  // if nobody answers
	UnavailableLimit = 15 * time.Second // if the answer says to try again
	JobLimit         = 30 * time.Second // for a job, because the next master continues it
)

// MarkRetryable makes Retry try again after this error, for at most limit.
func MarkRetryable(err error, limit time.Duration) error { return &retryableError{err, limit, false} }

// IsRetryable reports whether Retry would try again after an error.
func IsRetryable(err error) bool { return errors.As(err, new(*retryableError)) }

// retryableError is an error that may disappear by itself.
type retryableError struct {
	error
	within time.Duration // how long to keep trying
	unsure bool          // the request may have been carried out, and its answer lost
}

// Unwrap returns the cause for errors.As.
func (l *retryableError) Unwrap() error { return l.error }

// Retry calls try again while it fails with a retryable error. repeated tells try that an
// earlier attempt may have been executed.
func Retry(ctx context.Context, try func(repeated bool) error) error {
	var failed time.Time // the time of the first failure
	repeated := false
	backoff := task.Backoff{First: 10 * time.Millisecond, Max: maxRetryPause}
	for pause := backoff.First; ; pause = backoff.Next(pause) {
		err := try(repeated)
		var l *retryableError
		if !errors.As(err, &l) {
			return err
		}
		if repeated = repeated || l.unsure; failed.IsZero() {
			failed = time.Now()
		}
		if time.Since(failed) >= l.within {
			return l.error
		}
		if task.Pause(ctx, pause) != nil {
			return ctx.Err()
		}
	}
}

// Call makes a call. in and out are encoded as JSON, and may be nil. A refusal is a
// *cluster.Error. If this node is not the master, the error names the master.
func (c *Client) Call(ctx context.Context, verb, path string, in, out any) error {
	if err := CheckPath(path); err != nil {
		return err
	}
	if err := c.checkRequestSendable(path, in); err != nil {
		return err
	}
	r := Request{Method: verb, Path: path, In: in, Out: out, ID: rpc.NewRequestID(), allowUnconfirmed: verb == http.MethodGet && !c.remote}
	if r.submitsJob() {
		c.discoverCandidates(ctx)
	}
	if c.ShowWait != nil {
		defer c.ShowWait("the master daemon")()
	}
	err := Retry(ctx, func(repeated bool) error {
		if repeated && !c.mayRepeat(&r) {
			return errAnswerLost
		}
		r.repeated = repeated
		err := c.CallOnce(ctx, &r)
		if repeated && len(c.candidates) > 1 && cluster.CodeOf(err) == cluster.CodeNotMaster {
			err = &retryableError{err, UnavailableLimit, true} // only the master knows whether it was executed
		}
		if IsRetryable(err) {
			c.switchCandidate()
		}
		return err
	})
	if c.follows && r.repeated && r.submitsJob() && isMasterUnreached(err) {
		return errAnswerLost.WithHint("gnt-job list on the master shows whether there is a job; the master could not be asked: %v", err)
	}
	if r.repeated {
		return markSent(err)
	}
	return err
}

var errAnswerLost = cluster.Errorf(cluster.CodeUnavailable, "the answer was lost, so the command may or may not have been carried out").
	WithHint("check the cluster before you repeat the command")

// isMasterUnreached reports whether an error means that no master in office has answered.
func isMasterUnreached(err error) bool {
	return errors.As(err, new(*TunnelError)) || errors.As(err, new(*officeError)) || cluster.CodeOf(err) == cluster.CodeUnavailable
}

// PollJob asks about an existing job. It continues after the election of a new master or
// the restart of a daemon.
func (c *Client) PollJob(ctx context.Context, path string, in, out any, own bool) error {
	r := Request{Method: http.MethodGet, Path: path, In: in, Out: out, ID: rpc.NewRequestID()}
	return Retry(ctx, func(bool) error {
		err := c.CallOnce(ctx, &r)
		switch code := cluster.CodeOf(err); {
		case errors.As(err, new(*TunnelError)): // it has waited already
		case errors.As(err, new(*frozenError)):
			return markSent(err)
		case IsCausedByClocks(err): // no election ends it
		case code == cluster.CodeNoQuorum, code == cluster.CodeUnavailable, own && code == cluster.CodeNotFound:
			c.switchCandidate()
			return &retryableError{err, JobLimit, false}
		}
		return err
	})
}
