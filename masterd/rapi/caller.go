package rapi

import (
	"context"
	"net/http"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/rpc"
)

// Caller is who sent a request, and what this person or program may do.
type Caller struct {
	Actor      string // for jobs and the audit
	Person     string // the administrator whose certificate or SSH session it is; empty: not known
	Permission cluster.Permission
	Local      bool // on the root-only socket: may also raise privileges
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
	errForbidden    = &statusError{http.StatusForbidden, "Forbidden"}
)

// authorizeRequest identifies the caller and checks the permission. It does so before anything
// else, because which permission a path needs is no secret.
func authorizeRequest(r *http.Request, identify func(*http.Request) (Caller, error), needed cluster.Permission) (*http.Request, error) {
	c, err := identify(r)
	if err != nil {
		return r, err
	}
	ctx := audit.WithCaller(r.Context(), audit.Caller{Actor: c.Actor, Person: c.Person, Remote: audit.CallerOf(r.Context()).Remote})
	r = r.WithContext(context.WithValue(ctx, callerKey{}, c))
	if !c.Permission.Allows(needed) && !c.isGanetiSync() { // checkCaller decides for sync
		return r, errForbidden
	}
	return r, nil
}

// describeCaller returns the caller for the audit log.
func describeCaller(r *http.Request, request string) audit.Caller {
	return audit.Caller{Actor: nameActor(r), Person: getCaller(r).Person, Remote: r.RemoteAddr, RequestID: request}
}

// nameActor names the caller for jobs and the audit log.
func nameActor(r *http.Request) string { return getCaller(r).Actor }
