package verify

import (
	"crypto/x509"
	"encoding/pem"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/pki"
)

// checkExpiry reports a certificate that has expired or expires soon, and returns the finding. The
// parameter ends is the expiry time. The result is nil if the certificate remains valid for at
// least certWarning.
func (c *check) checkExpiry(code, kind, name, what string, ends time.Time) *Finding {
	left := ends.Sub(c.readExpiryClock())
	severity := "WARNING"
	if left >= certWarning {
		return nil
	}
	if left < certError {
		severity = "ERROR"
	}

	verb, cause := " expires ", "certificates expire soon"
	if left <= 0 {
		verb, cause = " expired ", "certificates have expired"
	}

	f := c.addFinding(severity, code, kind, name, what+verb+clocks.FormatTime(ends))
	if name != "" {
		f.groupUnder(cause)
	}
	return f
}

// checkIssued checks the certificates in the state, whether or not their nodes answer, and
// reports nodes that a renewal has not reached.
func (c *check) checkIssued() {
	defer c.beginCheck(state.CheckCluster)()

	for _, n := range c.s.SortedNodes() {
		if cert, err := x509.ParseCertificate(n.Certs.Candidate); n.Keys != nil && err == nil && !n.Flags.Offline {
			c.checkExpiry(wire.CodeClientCert, "node", string(n.Name), "its candidate certificate", cert.NotAfter)
		}
		c.checkUnreachableExpiry(n)
		c.reportMissedRenewal(n)
		if n.Keys != nil && n.Keys.RenewSigning {
			c.addFinding("WARNING", wire.CodeNodeMap, "node", string(n.Name), "a renewal of signing keys has not reached it: its old key still signs maps").
				setRemedies(RepairNone, giveAdvice("start it, and the master replaces its key within seconds"), adviseRemoval(n))
		}
	}

	if block, _ := pem.Decode(c.s.RAPI.Cert); block != nil {
		c.checkRAPICertificate(block.Bytes)
	}
}

// checkUnreachableExpiry checks the certificates of an unresponsive node for expiry, using the copies
// in the replicated state.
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

	switch limit, now := ends.Add(pki.Grace), c.readExpiryClock(); {
	case now.After(limit):
		c.reportError(wire.CodeClusterCert, "node", string(n.Name), "its certificates expired %s, too long ago for a renewal", clocks.FormatTime(ends)).
			setCause("certificates expired too long ago for a renewal", clocks.FormatTime(ends)).
			setRemedies(RepairNone,
				runInCluster("gnt-node add --readd %s", n.Name).WithCondition("to add it again (this revokes its present keys)"),
				runOnNode(n.Name, "noded leave --yes").WithCondition("then (this deletes its keys, maps and grants)"),
				runOnNode(n.Name, "noded join -").WithCondition("then, with the join token"),
				adviseRemoval(n))
	case now.After(ends):
		c.reportError(wire.CodeClusterCert, "node", string(n.Name), "its certificates expired %s", clocks.FormatTime(ends)).
			groupUnder("certificates have expired").
			setRemedies(RepairNone,
				giveAdvice("start it before %s, and it renews them automatically within minutes", clocks.FormatTime(limit)),
				adviseRemoval(n))
	default:
		if f := c.checkExpiry(wire.CodeClusterCert, "node", string(n.Name), "the first of its certificates", ends); f != nil {
			f.setRemedies(RepairNone, giveAdvice("start it, and it renews them automatically"), adviseRemoval(n))
		}
	}
}

func (c *check) reportMissedRenewal(n *state.Node) {
	if n.RenewBefore.IsZero() {
		return
	}
	c.addFinding("WARNING", wire.CodeClusterCert, "node", string(n.Name),
		"the renewal of "+clocks.FormatTime(n.RenewBefore)+
			" has not reached it: its old certificates are still accepted").
		setRemedies(RepairNone, giveAdvice("start it, and the master renews them within seconds"), adviseRemoval(n))
}

// checkRAPICertificate checks the expiry of the certificate that the administrator supplied for the
// remote API. That certificate is not renewed automatically.
func (c *check) checkRAPICertificate(der []byte) {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		c.reportError(wire.CodeClusterCert, "cluster", "", "the remote API's own certificate is not readable: %v", err).
			setRemedies(RepairNone, health.AdviseRAPICertificate()...)
		return
	}
	if f := c.checkExpiry(wire.CodeClusterCert, "cluster", "", "the remote API's own certificate", cert.NotAfter); f != nil {
		f.setRemedies(RepairNone, health.AdviseRAPICertificate()...)
	}
}
