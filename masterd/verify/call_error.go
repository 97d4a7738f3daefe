package verify

import (
	"context"
	"errors"
	"os"
	"syscall"

	"rolekey/cluster"
	"rolekey/masterd/health"
)

// This file classifies the errors of failed calls to nodes. It does this on behalf of package health,
// which does not handle operating system errors itself.

// ErrSlow is wrapped in the error of a call that timed out although the node still answers health
// checks.
var ErrSlow = errors.New(health.SlowText)

// ClassifyError returns the kind of failure that err, the error of a call to a node, indicates. It
// returns health.Unexplained if it does not recognize the error.
func ClassifyError(err error) health.Silence {
	switch {
	case errors.Is(err, ErrSlow):
		return health.Slow
	case cluster.CodeOf(err) == cluster.CodeIdentityMismatch:
		return health.OtherMachine
	case errors.Is(err, syscall.ECONNREFUSED):
		return health.NothingListens
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded),
		errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH),
		errors.Is(err, syscall.EACCES): // a firewall rejected an IPv6 packet as "administratively prohibited"
		return health.PacketsLost
	}
	return health.Unexplained
}
