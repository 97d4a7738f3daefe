package rapi

import (
	"context"
	"net/http"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
)

// Caller identifies the person or program that sent a request, and holds its permission.
type Caller struct {
	Actor      string // the name under which jobs and the audit log record the caller
	Person     string // the administrator whose certificate or SSH session was used; empty if unknown
	Permission cluster.Permission
	Local      bool // the caller uses the root-only socket, and so may also raise privileges
}

type callerKey struct{}

func getCaller(r *http.Request) Caller {
	c, _ := r.Context().Value(callerKey{}).(Caller)
	return c
}

// identifyLocalCaller identifies the caller by the user id that the kernel reports for the
// socket.
func identifyLocalCaller(r *http.Request) (Caller, error) {
	uid, ok := rpc.LocalUID(r.Context())
	if !ok {
		return Caller{}, errUnauthorized
	}
	return Caller{Actor: rpc.LocalActor(uid), Person: audit.CallerOf(r.Context()).Person, Permission: cluster.PermissionAdmin, Local: true}, nil
}

var (
	errUnauthorized = &statusError{http.StatusUnauthorized, "Unauthorized"}
	errCrossSite    = hintedError{&statusError{http.StatusForbidden, "Forbidden"}, "requests that another website's page makes are refused"}
)

// refusePermission returns the error for a caller who lacks the needed permission. The message names
// the permission too, because Ganeti's client does not show the hint.
func refusePermission(c Caller, needed cluster.Permission) error {
	return cluster.Errorf(cluster.CodeForbidden, "this request needs the permission %s, and you have %s", needed, c.Permission).
		WithHint("use a password or certificate with the permission %s; Rolekey's commands can also run as root with --via HOST", needed)
}

// authorizeRequest identifies the caller, stores the identity in the returned request's context, and
// checks that the caller has the needed permission. This check can come before all others, because it
// is no secret which permission a path needs.
func authorizeRequest(r *http.Request, identify func(*http.Request) (Caller, error), needed cluster.Permission) (*http.Request, error) {
	c, err := identify(r)
	if err != nil {
		return r, err
	}

	audited := audit.Caller{Actor: c.Actor, Person: c.Person, Remote: audit.CallerOf(r.Context()).Remote, Reason: readReason(r)}
	if _, isLocal := rpc.LocalUID(r.Context()); !isLocal {
		audited.Remote = r.RemoteAddr
	}
	ctx := audit.WithCaller(r.Context(), audited)
	r = r.WithContext(context.WithValue(ctx, callerKey{}, c))

	// Requests from "rolekey ganeti sync" have their own rules, which checkCaller applies later.
	if !c.Permission.Allows(needed) && !c.isGanetiSync() {
		return r, refusePermission(c, needed)
	}
	return r, nil
}

// describeCaller returns the caller for the audit log.
func describeCaller(r *http.Request, request string) audit.Caller {
	return audit.Caller{Actor: nameActor(r), Person: getCaller(r).Person, Remote: r.RemoteAddr, RequestID: request, Reason: audit.CallerOf(r.Context()).Reason}
}

// readReason returns the reason that the caller has given for r, or "".
func readReason(r *http.Request) string {
	if r.URL.RawQuery == "" {
		return ""
	}
	return wire.CutReason(r.URL.Query().Get(wire.ReasonParameter))
}

// nameActor returns the name under which jobs and the audit log record the caller of r.
func nameActor(r *http.Request) string { return getCaller(r).Actor }
