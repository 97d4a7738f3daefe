package client

import (
	"context"
	"errors"
	"net/http"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// maxRetryPause caps the growing delay between retries. Commands retry because a daemon that is
// starting, or a cluster that is electing a master, answers after a moment.
const maxRetryPause = 250 * time.Millisecond

// These limits say how long commands keep retrying. Tests shorten them.
var (
	SilenceLimit     = 5 * time.Second  // applies when the daemon does not answer
	UnavailableLimit = 15 * time.Second // applies when the daemon answers "try again"
	JobLimit         = 30 * time.Second // applies to polling a job, which the next master continues
)

// MarkRetryable wraps err so that Retry treats the error as temporary, and keeps trying for at most the
// given duration.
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
func (e *retryableError) Unwrap() error { return e.error }

// Retry repeats the callback as long as it returns a retryable error. Such an error carries a time
// limit, and Retry gives up when the limit of the latest error has passed. After an attempt that the
// server may have executed, all later calls get repeated == true, and the callback must decide whether
// it is safe to go on.
//
// The time limit is measured from the first failure. It restarts at the first attempt that may have
// been executed, so that the callback has time to find out the outcome of that attempt.
func Retry(ctx context.Context, try func(repeated bool) error) error {
	var start time.Time
	repeated := false
	backoff := task.Backoff{First: 10 * time.Millisecond, Max: maxRetryPause}

	for pause := backoff.First; ; pause = backoff.Next(pause) {
		err := try(repeated)
		retryable, ok := errors.AsType[*retryableError](err)
		if !ok {
			return err
		}

		isFirstUnsure := retryable.unsure && !repeated
		repeated = repeated || retryable.unsure
		if start.IsZero() || isFirstUnsure {
			start = time.Now()
		}

		if time.Since(start) >= retryable.within {
			return retryable.error
		}
		if task.Pause(ctx, pause, nil) != nil {
			return ctx.Err()
		}
	}
}

// Call sends the argument "in" as JSON, and decodes the answer into the argument "out". Both may be
// nil. Call retries as the package comment describes, and treats the request as the submission of a job
// if "out" is an *int64. A refusal is a *cluster.Error. If this node is not the master, the error names
// the master.
func (c *Client) Call(ctx context.Context, verb, path string, in, out any) error {
	if err := CheckPath(path); err != nil {
		return err
	}
	if err := c.checkRequestSendable(path, in); err != nil {
		return err
	}

	r := Request{Method: verb, Path: path, In: in, Out: out, ID: rpc.NewRequestID(), checksAnswer: true}
	r.allowUnconfirmed = verb == http.MethodGet && !c.remote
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

		// If a repeated request reaches a node that is not the master, try the other candidates: only
		// the master knows whether the earlier attempt was executed.
		mustFindMaster := repeated && max(len(c.candidates), len(c.listed)) > 1 && cluster.CodeOf(err) == cluster.CodeNotMaster
		if mustFindMaster {
			err = &retryableError{error: err, within: UnavailableLimit, unsure: true}
		}

		if IsRetryable(err) {
			c.switchCandidate()
		}
		return err
	})

	isJobUncertain := r.repeated && r.submitsJob() && isMasterUnreached(err)
	if c.follows && isJobUncertain {
		return errAnswerLost.WithHint(
			"gnt-job list on the master shows whether there is a job; the master could not be asked: %v", err)
	}

	if r.repeated {
		return markSent(err)
	}
	return err
}

var errAnswerLost = cluster.Errorf(cluster.CodeUnavailable,
	"the answer was lost, so the command may or may not have been carried out").
	WithHint("check the cluster before you repeat the command")

// isMasterUnreached reports whether err means that no active master has answered.
func isMasterUnreached(err error) bool {
	return errors.As(err, new(*TunnelError)) ||
		errors.As(err, new(*notActiveMasterError)) ||
		cluster.CodeOf(err) == cluster.CodeUnavailable
}

// PollJob sends a GET request about an existing job. It keeps trying for JobLimit while a master is
// being elected or a daemon restarts. If own is true, the caller has submitted the job itself, so
// the job must exist. "Not found" is then retried too, because the candidate that answers may not
// have received the job yet.
func (c *Client) PollJob(ctx context.Context, path string, in, out any, own bool) error {
	r := Request{Method: http.MethodGet, Path: path, In: in, Out: out, ID: rpc.NewRequestID(), checksAnswer: true}
	return Retry(ctx, func(bool) error {
		err := c.CallOnce(ctx, &r)
		code := cluster.CodeOf(err)
		isReplicaBehind := own && code == cluster.CodeNotFound

		switch {
		case errors.As(err, new(*TunnelError)):
			// Do not retry: the search for the master has already had its own timeout.
		case errors.As(err, new(*frozenError)):
			return markSent(err)
		case IsCausedByClocks(err), errors.As(err, new(*StallError)):
			// Do not retry: an election fixes neither wrong clocks nor a broken voter.
		case code == cluster.CodeNoQuorum, code == cluster.CodeUnavailable, isReplicaBehind:
			c.switchCandidate()
			return MarkRetryable(err, JobLimit)
		}
		return err
	})
}
