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
	return map[string]http.Handler{
		"/grants/{authority}/ca.pem":    a.servePublicFile(typePEM, caPEM),
		"/grants/{authority}/trust.p12": a.servePublicFile(typePKCS12, prepareTrustStore),
		"/grants/{authority}/crl.pem": a.servePublicFile(typePEM, func(s *state.State, g *state.GrantAuthority) (prepared, error) {
			list, err := a.signDailyList(s, g)
			return list.text, err
		}),
		"/grants/{authority}/crl.der": a.servePublicFile(typeCRL, func(s *state.State, g *state.GrantAuthority) (prepared, error) {
			list, err := a.signDailyList(s, g)
			return list.der, err
		}),
	}
}

// Media types of the public files.
const (
	typePEM    = "application/x-pem-file"
	typeCRL    = "application/pkix-crl"
	typePKCS12 = "application/pkcs12"
)

func (a *api) signDailyList(s *state.State, g *state.GrantAuthority) (publicList, error) {
	now := a.now()
	return a.crls.getList(s.DailyList(*g, now), now)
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

// servePublicFile serves a path without a login.
func (a *api) servePublicFile(mediaType string, do publicFile) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		p, err := a.ofAuthority(mux.Vars(r)["authority"], do)
		if err != nil {
			writeError(w, errorBody(err))
			return
		}
		p.kind = mediaType
		p.writeAnswer(w, r)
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
		return prepared{}, cluster.Errorf(cluster.CodeUnavailable,
			"since a recovery it is not sure which certificates were revoked; the authority is being replaced")
	}
	return do(s, g)
}

// caPEM returns all certificates of an authority.
func caPEM(_ *state.State, g *state.GrantAuthority) (prepared, error) {
	return prepareText(services.PEM(services.PEMCertificate, listRootCertificates(g)...)), nil
}

func prepareTrustStore(_ *state.State, g *state.GrantAuthority) (prepared, error) {
	store, err := services.EncodeTrustStore(listRootCertificates(g))
	return prepareText(store), err
}

func listRootCertificates(g *state.GrantAuthority) (ders [][]byte) {
	for _, r := range g.Roots {
		ders = append(ders, r.Cert)
	}
	return ders
}

// publicLists keeps the signed lists of revoked certificates, so that requests cost little.
type publicLists struct {
	mu   sync.Mutex
	made map[string]publicList // by authority
}

type publicList struct {
	of   issue
	text prepared // the lists of all roots, in PEM
	der  prepared // the list of the root that issues
}

// issue identifies what a list says, and who signed it.
type issue struct {
	number uint64
	root   cluster.Digest
	until  time.Time
}

// getList returns the list of an authority, signed by each of its certificates.
func (l *publicLists) getList(g *state.GrantAuthority, now time.Time) (publicList, error) {
	of := issue{g.Number, cluster.DigestOf(g.Roots[0].Cert), now.UTC().Truncate(day).Add(day + crlLife)}
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.made[g.Name]; p.of == of {
		return p, nil
	}
	ders, err := g.SignLists(of.until)
	if err != nil {
		return publicList{}, err
	}
	if l.made == nil {
		l.made = map[string]publicList{}
	}
	made := publicList{of, prepareText(services.PEM(services.PEMCRL, ders...)), prepareText(ders[0])}
	l.made[g.Name] = made
	return made, nil
}
