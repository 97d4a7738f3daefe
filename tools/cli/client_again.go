package cli

import (
	"context"
	"errors"
	"net/http"
	"time"

	"rolekey/cluster"
	"rolekey/rpc"
)

// Daemons that are starting, and a cluster that is electing a master, answer after a
// moment. So commands try again, at growing intervals up to this one.
const askAgain = 250 * time.Millisecond

// How long commands try again. Tests use shorter times.
var (
	ifSilent   = 5 * time.Second  // if nobody answers
	ifNotNow   = 15 * time.Second // if the answer says to try again
	ifFollowed = 30 * time.Second // for a job, because the next master continues it
)

// later is an error that may disappear by itself.
type later struct {
	error
	within time.Duration // how long to keep trying
	unsure bool          // the request may have been carried out, and its answer lost
}

// Unwrap returns the cause for errors.As.
func (l *later) Unwrap() error { return l.error }

// patiently calls try again while it fails with a *later. repeated tells try that an
// earlier attempt may have been executed.
func patiently(ctx context.Context, try func(repeated bool) error) error {
	var failed time.Time // the time of the first failure
	repeated := false
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, askAgain) {
		err := try(repeated)
		var l *later
		if !errors.As(err, &l) {
			return err
		}
		if repeated = repeated || l.unsure; failed.IsZero() {
			failed = time.Now()
		}
		if time.Since(failed) >= l.within {
			return l.error
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// request is a call that may be repeated. By its id, the master recognises a repetition.
type request struct {
	verb, path string
	in, out    any
	id         string
	repeated   bool
	marked     bool // an unconfirmed answer is sufficient
}

// call makes a call. in and out are encoded as JSON, and may be nil. A refusal is a
// *cluster.Error. If this node is not the master, the error names the master.
func (c *client) call(ctx context.Context, verb, path string, in, out any) error {
	if err := checkPath(path); err != nil {
		return err
	}
	r := request{verb: verb, path: path, in: in, out: out, id: rpc.NewRequestID(), marked: verb == http.MethodGet && !c.remote}
	if r.submits() {
		c.learn(ctx)
	}
	if c.working != nil {
		defer c.working("the master daemon")()
	}
	return patiently(ctx, func(repeated bool) error {
		if repeated && !r.mayRepeat() {
			return cluster.Errorf(cluster.CodeUnavailable, "the answer was lost, so the command may or may not have been carried out").
				WithHint("check the cluster before you repeat the command")
		}
		r.repeated = repeated
		err := c.once(ctx, &r)
		if repeated && len(c.others) > 1 && cluster.CodeOf(err) == cluster.CodeNotMaster {
			err = &later{err, ifNotNow, true} // only the master knows whether it was executed
		}
		if errors.As(err, new(*later)) {
			c.turn()
		}
		return err
	})
}

// submits reports whether the request creates a job, whose number is the answer.
func (r *request) submits() bool { _, ok := r.out.(*int64); return ok }

// mayRepeat reports whether repeating the request is safe. For a job the master returns
// the existing one.
func (r *request) mayRepeat() bool {
	return r.submits() || r.verb == http.MethodGet || r.verb == http.MethodPut
}

// follow asks about an existing job. It continues after the election of a new master or
// the restart of a daemon.
func (c *client) follow(ctx context.Context, path string, in, out any, own bool) error {
	r := request{verb: http.MethodGet, path: path, in: in, out: out, id: rpc.NewRequestID()}
	return patiently(ctx, func(bool) error {
		err := c.once(ctx, &r)
		switch code := cluster.CodeOf(err); {
		case code == cluster.CodeNoQuorum, code == cluster.CodeUnavailable, own && code == cluster.CodeNotFound:
			c.turn()
			return &later{err, ifFollowed, false}
		}
		return err
	})
}
