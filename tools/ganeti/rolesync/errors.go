package rolesync

import (
	"context"
	"errors"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/textform"
	"rolekey/tools/client"
)

const cancelLimit = 3 * time.Second

// callWithin runs the callback, which makes a request to Rolekey's master, with the given timeout. A
// timeout is returned as a CodeNoQuorum error, as if there were no master.
func callWithin(ctx context.Context, limit time.Duration, call func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := call(limited)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return cluster.Errorf(cluster.CodeNoQuorum, "no master of Rolekey has answered within %s", limit)
	}
	return err
}

// isUnreached reports whether an error means that no master has answered, so that further calls are of no use.
func isUnreached(err error) bool {
	code := cluster.CodeOf(err)
	return errors.As(err, new(*client.TunnelError)) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) ||
		(err != nil && (code == cluster.CodeNoQuorum || code == cluster.CodeUnavailable || code == cluster.CodeNotMaster))
}

// LoginAdvice is the advice for a node whose ssh does not reach Rolekey's master.
const LoginAdvice = "if this node is demoted or offline in Rolekey, it cannot log in to others; on Rolekey's master: rolekey ganeti status"

// IsLoginFailure reports whether the login to Rolekey's master was refused.
func IsLoginFailure(err error) bool {
	return errors.As(err, new(*client.TunnelError)) && cluster.CodeOf(err) == cluster.CodeForbidden
}

// Describe returns an error as one line, without its code and its hint.
func Describe(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return "the time is up"
	}
	text := err.Error()
	if coded, ok := errors.AsType[*cluster.Error](err); ok {
		text = strings.Replace(text, coded.Error(), coded.Message, 1)
	}
	return joinLines(textform.DropJobHint(text))
}

func joinLines(text string) string {
	return strings.Join(strings.Fields(strings.ReplaceAll(text, "\nhint: ", "; hint: ")), " ")
}
