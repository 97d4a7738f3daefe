package vcluster

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"time"
)

// checkHealing runs after the correction of the clocks. Nobody gives a command or restarts anything
// for two leases; then all must be well.
func (h *clockHistory) checkHealing() {
	h.watchFor(2*h.lease - sampleEvery)
	if err := h.checkNodesHealed(); err != nil {
		h.fail(ruleHealing, "two leases after the correction: %v", err)
	}
	if err := errors.Join(h.inTouch(), h.checkRevocationLists()); err != nil {
		h.fail(ruleHealing, "services, two leases after the correction: %v", err)
	}
	if err := h.watchUntil(2*Limit, func() error { return errors.Join(h.checkCertificatesValid(), h.Check()) }); err != nil {
		h.fail(rulePins, "the cluster does not settle with valid certificates: %v", err)
	}
	if h.t.Failed() {
		return
	}
	if h.tossCoin() { // open connections can hide that a certificate is refused
		h.rebootAll()
		h.Settle()
	}
	h.checkRemoval("carol")
	h.revokeGrant()
	if err := h.watchUntil(h.lease, h.checkRevocationLists); err != nil {
		h.fail(ruleHealing, "a revocation after the correction: %v", err)
	}
}

func (h *clockHistory) checkNodesHealed() error {
	if _, err := h.one(); err != nil {
		return err
	}
	for _, n := range h.Nodes {
		switch s := h.latest[n]; {
		case !s.view.Fresh:
			return fmt.Errorf("%s is stale", n.Short())
		case time.Until(s.view.LastHeard) > h.allowance:
			return fmt.Errorf("%s still counts its lease from %v", n.Short(), s.view.LastHeard)
		case !h.accepts(n, "resident"):
			return fmt.Errorf("%s refuses the resident", n.Short())
		}
	}
	return nil
}

func (h *clockHistory) checkCertificatesValid() error {
	for _, n := range h.Nodes {
		for kind, cert := range h.latest[n].certs {
			if now := time.Now(); now.Before(cert.NotBefore) || now.After(cert.NotAfter) {
				return fmt.Errorf("the %s certificate of %s is valid from %v to %v", kind, n.Short(), cert.NotBefore, cert.NotAfter)
			}
		}
	}
	return nil
}

// checkRevocationLists returns nil if OpenSSL would accept the dates of each node's lists, and no
// node accepts a revoked certificate.
func (h *clockHistory) checkRevocationLists() error {
	for _, n := range h.Nodes {
		text, err := os.ReadFile(n.given("web", "crl.pem"))
		if err != nil {
			return err
		}
		for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
			list, err := x509.ParseRevocationList(block.Bytes)
			if err != nil {
				return err
			}
			if now := time.Now(); now.Before(list.ThisUpdate) || now.After(list.NextUpdate) {
				return fmt.Errorf("the revocation list of %s is valid from %v to %v", n.Short(), list.ThisUpdate, list.NextUpdate)
			}
		}
		for _, cert := range h.revoked {
			if n.accepts(cert) == nil {
				return fmt.Errorf("%s accepts the revoked certificate of %s from %v", n.Short(), cert.Subject.CommonName, cert.NotBefore)
			}
		}
	}
	return nil
}
