package rpc

import (
	"context"
	"net/http"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/sshkeys"
)

// SessionKeyHeader is sent on the unix sockets. It has the SHA256 fingerprint of the key of the
// SSH session in which the command runs. The command finds it, because masterd may not look at
// other processes. It is only recorded, and grants nothing.
const SessionKeyHeader = "Rolekey-Session-Key"

// OriginHeader is sent on masterd's socket. It has the UUID of the node whose command has come over
// SSH with --on-master. It is only recorded, and grants nothing.
const OriginHeader = "Rolekey-Origin"

type sessionKey struct{}

// WithSessionKey returns a context whose local calls name the key of their SSH session.
func WithSessionKey(ctx context.Context, fingerprint string) context.Context {
	return context.WithValue(ctx, sessionKey{}, fingerprint)
}

// AddSessionKey sets the SessionKeyHeader of a local request, if its context has a key.
func AddSessionKey(r *http.Request) {
	if fingerprint, _ := r.Context().Value(sessionKey{}).(string); fingerprint != "" {
		r.Header.Set(SessionKeyHeader, fingerprint)
	}
}

// NamePerson returns a handler for a unix socket that puts the owner of the session's key, and the
// node where the command runs, into the audit.Caller of each request. held returns the node's map, or nil.
func NamePerson(next http.Handler, held func() *candmap.Verified) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fingerprint, origin := r.Header.Get(SessionKeyHeader), r.Header.Get(OriginHeader); fingerprint+origin != "" {
			m := held()
			r = r.WithContext(audit.WithCaller(r.Context(), audit.Caller{Person: findOwner(m, fingerprint), Remote: nameOrigin(m, origin)}))
		}
		next.ServeHTTP(w, r)
	})
}

// nameOrigin returns the name of the candidate with a UUID, or else the UUID, or "" for another text.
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
