package rapi

import (
	"net/http"
	"sync"
	"time"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/pki/services"
)

// Clients outside the cluster need to know which certificates of services they can trust. So
// anybody may read what an authority trusts and revokes.
func (a *api) publicRoutes() map[string]http.Handler {
	crl := func(s *state.State, g *state.GrantAuthority) (prepared, error) {
		now := a.now()
		return a.crls.get(s.DailyList(*g, now), now)
	}
	return map[string]http.Handler{
		"/grants/{authority}/ca.pem":  a.public(caPEM),
		"/grants/{authority}/crl.pem": a.public(crl),
	}
}

// A list of revoked certificates for clients outside the cluster ends, unlike those on nodes:
// such a client would not notice that it gets no newer one. It is signed again every day, and is
// valid for seven days or up to a day more. All candidates give the same bytes.
const (
	day     = 24 * time.Hour
	crlLife = 7 * day
)

// publicFile makes the content of a file about an authority.
type publicFile func(*state.State, *state.GrantAuthority) (prepared, error)

// public serves a path without a login.
func (a *api) public(do publicFile) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		p, err := a.ofAuthority(mux.Vars(r)["authority"], do)
		if err != nil {
			writeError(w, errorBody(err))
			return
		}
		p.kind = "application/x-pem-file"
		p.write(w, r)
	})
}

func (a *api) ofAuthority(name string, do publicFile) (prepared, error) {
	s, err := a.b.State()
	if err != nil {
		return prepared{}, err
	}
	g := s.Grants.Authority(name)
	switch {
	case g == nil:
		return prepared{}, errNotFound
	case !s.Grants.Held.IsZero():
		return prepared{}, cluster.Errorf(cluster.CodeUnavailable, "since a recovery it is not sure which certificates were revoked; the authority is being replaced")
	}
	return do(s, g)
}

// caPEM returns all certificates of an authority.
func caPEM(_ *state.State, g *state.GrantAuthority) (prepared, error) {
	var ders [][]byte
	for _, r := range g.Roots {
		ders = append(ders, r.Cert)
	}
	return prepareText(services.PEM(services.PEMCertificate, ders...)), nil
}

// publicLists keeps the signed lists of revoked certificates, so that requests cost little.
type publicLists struct {
	mu   sync.Mutex
	made map[string]publicList // by authority
}

type publicList struct {
	of   issue
	text prepared
}

// issue identifies what a list says, and who signed it.
type issue struct {
	number uint64
	root   cluster.Digest
	until  time.Time
}

// get returns the list of an authority, signed by each of its certificates.
func (l *publicLists) get(g *state.GrantAuthority, now time.Time) (prepared, error) {
	of := issue{g.Number, cluster.DigestOf(g.Roots[0].Cert), now.UTC().Truncate(day).Add(day + crlLife)}
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.made[g.Name]; p.of == of {
		return p.text, nil
	}
	ders, err := g.SignLists(of.until)
	if err != nil {
		return prepared{}, err
	}
	if l.made == nil {
		l.made = map[string]publicList{}
	}
	made := publicList{of, prepareText(services.PEM(services.PEMCRL, ders...))}
	l.made[g.Name] = made
	return made.text, nil
}
