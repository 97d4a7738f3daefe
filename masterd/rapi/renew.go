package rapi

import (
	"net/http"

	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
)

// renewCrypto queues the job that replaces keys and certificates.
func (a *api) renewCrypto(r *http.Request) (any, error) {
	var body wire.Renew
	if err := decodeBody(r, &body); err != nil {
		return nil, err
	}
	if !body.Any() {
		return nil, badRequest("Please say what to renew")
	}
	return submitJob(a, r, ops.ClusterRenewCrypto, ops.RenewRequest{Renew: body})
}

// listRenewals returns the unfinished work of key renewals: the nodes whose certificates or signing key
// still have to be renewed, and the number of the cluster CA's root certificates.
func (a *api) listRenewals(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}

	out := wire.Renewals{Behind: []wire.RenewBehind{}, Authorities: len(s.CA.Roots()), HasOwnCertificate: new(len(s.RAPI.Cert) > 0)}
	for _, n := range s.SortedNodes() {
		b := wire.RenewBehind{Node: string(n.Name), Signing: n.Keys != nil && n.Keys.RenewSigning}
		if !n.RenewBefore.IsZero() {
			b.Certificates = &n.RenewBefore
		}
		if b.Signing || b.Certificates != nil {
			out.Behind = append(out.Behind, b)
		}
	}
	return out, nil
}

// setRAPICertificate installs a server certificate for the remote API that the administrator supplies.
// It does not use a job, because jobs are stored and shown to clients, and the certificate's private
// key must stay secret.
func (a *api) setRAPICertificate(r *http.Request) (any, error) {
	var body wire.RAPICertificate
	if err := decodeBody(r, &body); err != nil {
		return nil, err
	}
	c, err := ops.PlanRAPICertificate(body, a.now())
	if err != nil {
		return nil, err
	}

	s, err := a.guardWrite(r, c.Op())
	if err != nil {
		return nil, err
	}
	next, err := c.Simulate(s, a.now())
	if err != nil {
		return nil, err
	}

	known := ops.DescribeNewlyKnown(s, next)
	if err := a.commitCommand(r, c); err != nil || len(known) == 0 {
		return nil, err
	}
	return wire.RAPICertificateKnown{Known: known}, nil
}
