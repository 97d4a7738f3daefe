package rapi

import (
	"net/http"
	"slices"
	"time"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/pki"
)

// findEntitlement returns the caller's entitlement to a certificate under the grant in the URL path.
// The caller must be identified by a TLS client certificate. The local socket is refused, because a
// caller on that socket is root and can claim to be any person.
func (a *api) findEntitlement(r *http.Request) (*state.State, state.Entitlement, error) {
	if getCaller(r).Local || r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return nil, state.Entitlement{}, cluster.Errorf(cluster.CodeForbidden, "only an administrator's own certificate fetches a grant for people").
			WithHint("on a workstation: gnt-cluster grants fetch GRANT --dir DIR --rapi URL --cert FILE --key FILE")
	}

	s, err := a.b.State()
	if err != nil {
		return nil, state.Entitlement{}, err
	}

	login := s.RAPI.Admin(cluster.DigestOf(r.TLS.PeerCertificates[0].Raw))
	if login == nil {
		return nil, state.Entitlement{}, errUnauthorized
	}

	e, err := s.FindEntitlement(login.Name, mux.Vars(r)["grant"], a.now())
	if err != nil {
		return nil, e, err
	}
	return s, e, s.Grants.CheckRevocable()
}

// issuePersonCertificate issues the calling administrator a certificate under a grant, for the CSR in
// the request. It responds only after the certificate has been committed.
func (a *api) issuePersonCertificate(r *http.Request) (any, error) {
	_, e, err := a.findEntitlement(r)
	if err != nil {
		return nil, err
	}
	if _, err := a.guardWrite(r, ops.PersonCertIssue.Info); err != nil {
		return nil, err
	}

	csr, err := decodeCSR(r)
	if err != nil {
		return nil, err
	}

	c, out, err := ops.PlanPersonCertificate(&e, csr, a.now())
	if err != nil {
		return nil, err
	}
	return out, a.commitCommand(r, c)
}

func decodeCSR(r *http.Request) (pki.CSR, error) {
	var body wire.PersonCertificateRequest
	if err := decodeBody(r, &body); err != nil {
		return pki.CSR{}, err
	}
	return pki.ParseCSR(body.CSR)
}

// checkPersonCertificate reports whether one of the caller's certificates is current, due for renewal,
// or invalid. The URL query specifies the serial number. The check commits nothing, so any candidate
// can serve the request.
func (a *api) checkPersonCertificate(r *http.Request) (any, error) {
	s, e, err := a.findEntitlement(r)
	if err != nil {
		return nil, err
	}

	out := wire.PersonCertificateCheck{Status: wire.CertificateVoid, Roots: ops.ListRoots(e.Authority)}
	var serial grants.Serial
	if text := r.URL.Query().Get("serial"); text != "" && serial.UnmarshalText([]byte(text)) != nil {
		return nil, badRequest("Invalid value for parameter 'serial'")
	}

	for _, c := range s.ListPersonCertificates() {
		if c.Serial == serial && !c.IsAssumed() && c.Person == e.Person && c.Grant == e.Grant.Name {
			out.Status = judgeFreshness(&e, &c, a.now())
		}
	}
	return out, nil
}

// judgeFreshness decides whether certificate c is current, due for renewal, or invalid, by comparing it
// with the certificate that the person would be issued now.
func judgeFreshness(e *state.Entitlement, c *state.PersonCertificate, now time.Time) wire.Freshness {
	next := e.PlanCertificate(now)
	life := c.Until.Sub(c.Issued)
	isTrusted := slices.ContainsFunc(e.Authority.Roots, func(r state.GrantRoot) bool { return cluster.DigestOf(r.Cert) == c.Root })
	isOld := c.Until.Sub(now) < life/3 && next.Until.After(c.Until)
	switch {
	case !c.IsValid(now) || !isTrusted || c.Issued.Sub(now) > grants.Backdate:
		return wire.CertificateVoid
	case isOld || c.Root != next.Root || life > e.Grant.Certificate.Lifetime():
		return wire.CertificateDue
	}
	return wire.CertificateCurrent
}
