package rpc

import (
	"context"
	"net/http"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/sshkeys"
)

// SessionKeyHeader is an HTTP header for calls on the unix sockets. If the calling command runs in an
// SSH session, the header holds the SHA256 fingerprint of the session's login key. The command
// determines the key itself, because masterd may not inspect other processes. The value grants no
// rights. It is recorded in jobs and the audit log, and names the author of join tokens and passwords.
const SessionKeyHeader = "Rolekey-Session-Key"

// OriginHeader is the HTTP header, on masterd's socket, for a command that was forwarded over SSH with
// --on-master. It holds the UUID of the node where the command was started. The value is only recorded,
// and grants no rights.
const OriginHeader = "Rolekey-Origin"

type sessionKey struct{}

// WithSessionKey returns a context that makes calls on the unix sockets send fingerprint, the key of
// the caller's SSH session, in SessionKeyHeader.
func WithSessionKey(ctx context.Context, fingerprint string) context.Context {
	return context.WithValue(ctx, sessionKey{}, fingerprint)
}

// AddSessionKey sets the SessionKeyHeader of a local request, if its context has a key.
func AddSessionKey(r *http.Request) {
	if fingerprint, _ := r.Context().Value(sessionKey{}).(string); fingerprint != "" {
		r.Header.Set(SessionKeyHeader, fingerprint)
	}
}

// NamePerson wraps a unix socket handler, and adds two names to each request's audit.Caller: the owner
// of the key in SessionKeyHeader, and the node in OriginHeader. Both names are looked up in this node's
// current map. The callback returns that map, or nil if there is none.
func NamePerson(next http.Handler, held func() *candmap.Verified) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fingerprint, origin := r.Header.Get(SessionKeyHeader), r.Header.Get(OriginHeader); fingerprint+origin != "" {
			m := held()
			r = r.WithContext(audit.WithCaller(r.Context(), audit.Caller{Person: findOwner(m, fingerprint), Remote: nameOrigin(m, origin)}))
		}
		next.ServeHTTP(w, r)
	})
}

// nameOrigin returns the name of the candidate in m whose UUID is origin. If there is no such
// candidate, it returns the UUID. If origin is not a UUID, it returns "".
func nameOrigin(m *candmap.Verified, origin string) string {
	id, err := cluster.ParseUUID(origin)
	if err != nil {
		return ""
	}
	if m != nil && m.Candidate(id) != nil {
		return string(m.Candidate(id).Name)
	}
	return id.String()
}

func findOwner(m *candmap.Verified, fingerprint string) string {
	if m == nil {
		return ""
	}
	for _, p := range m.ListAllPeople() {
		for _, k := range p.SSH {
			if sshkeys.Fingerprint(k) == fingerprint {
				return p.Name
			}
		}
	}
	return ""
}
