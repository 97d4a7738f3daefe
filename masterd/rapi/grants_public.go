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

// publicRoutes returns the paths that need no login: the root certificates and revocation lists of each
// service CA. Clients outside the cluster need them to decide which service certificates to trust.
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

// Validity of the certificate revocation lists served to clients outside the cluster. Unlike the lists
// on the nodes, these expire, because such a client would not otherwise notice that it gets no updates.
// A list is signed again every day, and is valid for seven to eight days. All candidates serve
// identical bytes.
const (
	day     = 24 * time.Hour
	crlLife = 7 * day
)

// publicFile builds the contents of one of a service CA's public files, such as ca.pem.
type publicFile func(*state.State, *state.GrantAuthority) (prepared, error)

// servePublicFile returns a handler that serves a public file of the service CA in the URL path. The
// given callback builds the file. The handler requires no login.
func (a *api) servePublicFile(mediaType string, do publicFile) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		p, err := a.ofAuthority(mux.Vars(r)["authority"], do)
		if err != nil {
			writeError(w, errorBody(err))
			return
		}
		p.contentType = mediaType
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

// caPEM returns all root certificates of the service CA g in PEM format.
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

// publicLists caches the signed certificate revocation lists, so that they need not be signed for each
// request.
type publicLists struct {
	mu   sync.Mutex
	made map[string]publicList // keyed by the name of the service CA
}

type publicList struct {
	of   crlVersion
	text prepared // the revocation lists of all the CA's root certificates, in PEM
	der  prepared // the revocation list of the root that currently issues certificates, in DER
}

// crlVersion identifies one version of a revocation list by its number, signing root and expiry. A cached
// list is reused while these stay the same.
type crlVersion struct {
	number uint64
	root   cluster.Digest
	until  time.Time
}

// getList returns the revocation lists of the service CA g, one for each of its root certificates. It
// signs new lists if the cached ones are outdated.
func (l *publicLists) getList(g *state.GrantAuthority, now time.Time) (publicList, error) {
	of := crlVersion{g.Number, cluster.DigestOf(g.Roots[0].Cert), now.UTC().Truncate(day).Add(day + crlLife)}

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
