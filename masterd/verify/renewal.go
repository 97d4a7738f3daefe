package verify

import (
	"crypto/x509"
	"encoding/pem"
	"time"

	"rolekey/masterd/state"
	"rolekey/pki"
)

// checkExpiry reports a certificate that expires soon, and returns the finding, or nil if it is
// still good for long.
func (c *check) checkExpiry(code, kind, name, what string, ends time.Time) *Finding {
	verb := " expires "
	if !c.clock().Before(ends) {
		verb = " expired "
	}
	text := what + verb + ends.UTC().Format(time.RFC3339)
	switch left := ends.Sub(c.clock()); {
	case left < certError:
		return c.reportError(code, kind, name, "%s", text)
	case left < certWarning:
		return c.addFinding("WARNING", code, kind, name, text)
	}
	return nil
}

// checkIssued checks the certificates in the state, whether or not their nodes answer, and
// reports nodes that a renewal has not reached.
func (c *check) checkIssued() {
	for _, n := range c.s.SortedNodes() {
		if cert, err := x509.ParseCertificate(n.Certs.Candidate); n.Keys != nil && err == nil && !n.Flags.Offline {
			c.checkExpiry(CodeClientCert, "node", string(n.Name), "its candidate certificate", cert.NotAfter)
		}
		c.checkUnreachableExpiry(n)
		c.reportMissedRenewal(n)
		if n.Keys != nil && n.Keys.RenewSigning {
			c.addFinding("WARNING", CodeNodeMap, "node", string(n.Name), "a renewal of signing keys has not reached it: its old key still signs maps").
				setRemedy(RepairNone, "start it, and the master replaces its key within seconds; if it does not come back: gnt-node remove %s", n.Name)
		}
	}
	if block, _ := pem.Decode(c.s.RAPI.Cert); block != nil {
		c.checkRAPICertificate(block.Bytes)
	}
}

// checkUnreachableExpiry reports a node that does not answer and whose certificates expire soon or have
// expired, according to the state.
func (c *check) checkUnreachableExpiry(n *state.Node) {
	if _, ok := c.answers[n.UUID]; ok || n.Flags.Offline {
		return
	}
	var ends time.Time
	for _, der := range [][]byte{n.Certs.Server, n.Certs.Identity} {
		if cert, err := x509.ParseCertificate(der); err == nil && (ends.IsZero() || cert.NotAfter.Before(ends)) {
			ends = cert.NotAfter
		}
	}
	if ends.IsZero() {
		return
	}
	switch limit, now := ends.Add(pki.Grace), c.clock(); {
	case now.After(limit):
		c.reportError(CodeClusterCert, "node", string(n.Name), "its certificates expired %s, too long ago for a renewal", ends.UTC().Format(time.RFC3339)).
			setRemedy(RepairNone, "add it again: gnt-node add --readd %s, and on the node noded leave --yes and noded join -; if it does not come back: gnt-node remove %s", n.Name, n.Name)
	case now.After(ends):
		c.reportError(CodeClusterCert, "node", string(n.Name), "its certificates expired %s", ends.UTC().Format(time.RFC3339)).
			setRemedy(RepairNone, "start it before %s, and it renews them by itself within minutes; if it does not come back: gnt-node remove %s", limit.UTC().Format(time.RFC3339), n.Name)
	default:
		if f := c.checkExpiry(CodeClusterCert, "node", string(n.Name), "the first of its certificates", ends); f != nil {
			f.setRemedy(RepairNone, "start it, and it renews them by itself; if it does not come back: gnt-node remove %s", n.Name)
		}
	}
}

func (c *check) reportMissedRenewal(n *state.Node) {
	if n.RenewBefore.IsZero() {
		return
	}
	c.addFinding("WARNING", CodeClusterCert, "node", string(n.Name), "the renewal of "+n.RenewBefore.UTC().Format(time.RFC3339)+" has not reached it: its old certificates are still accepted").
		setRemedy(RepairNone, "start it, and the master renews them within seconds; if it does not come back: gnt-node remove %s", n.Name)
}

// checkRAPICertificate checks the administrator's own certificate, which is not renewed
// automatically.
func (c *check) checkRAPICertificate(der []byte) {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		c.reportError(CodeClusterCert, "cluster", "", "the remote API's own certificate is not readable: %v", err).
			setRemedy(RepairNone, "gnt-cluster renew-crypto --rapi-certificate FILE, or --new-rapi-certificate")
		return
	}
	if f := c.checkExpiry(CodeClusterCert, "cluster", "", "the remote API's own certificate", cert.NotAfter); f != nil {
		f.setRemedy(RepairNone, "gnt-cluster renew-crypto --rapi-certificate FILE, or --new-rapi-certificate")
	}
}
