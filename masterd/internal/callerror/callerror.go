// Package callerror classifies the error of a call to a node, for package health, which knows no system errors.
package callerror

import (
	"context"
	"errors"
	"os"
	"syscall"

	"rolekey/cluster"
	"rolekey/masterd/internal/health"
)

// ErrSlow is part of the error of a call that has timed out, although the node answers health calls.
var ErrSlow = errors.New(health.SlowText)

// ClassifyError says how a call has failed.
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
		errors.Is(err, syscall.EACCES): // a firewall rejects IPv6 as administratively prohibited
		return health.PacketsLost
	}
	return health.Unexplained
}
