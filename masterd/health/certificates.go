package health

import (
	"crypto/x509"
	"encoding/pem"
	"time"

	"rolekey/internal/report/finding"
)

// Thresholds for a certificate's remaining lifetime. A certificate is reported with a warning if it
// expires within CertWarning, and with an error if it expires within CertError.
const (
	CertWarning = 30 * 24 * time.Hour
	CertError   = 7 * 24 * time.Hour
)

// CodeRAPICertificate is the finding code for a user-supplied remote API certificate that must be
// replaced. Rolekey renews all other certificates automatically.
const CodeRAPICertificate finding.Code = "rapi-certificate"

// AdviseRAPICertificate returns the commands that replace a user-supplied remote API certificate.
func AdviseRAPICertificate() []finding.Remedy {
	return []finding.Remedy{
		finding.RunInCluster("gnt-cluster renew-crypto --rapi-certificate FILE"),
		adviseInCluster("or, for one from the cluster's CA", "gnt-cluster renew-crypto --new-rapi-certificate"),
	}
}

// CheckRAPICertificate returns a finding if the user-supplied remote API certificate expires soon, has
// expired or cannot be parsed. The severity is the same as in "gnt-cluster verify".
func (f *Facts) CheckRAPICertificate() finding.List {
	block, _ := pem.Decode(f.State.RAPI.Cert)
	if block == nil {
		return nil
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return reportRAPICertificate(finding.Error, "is not readable")
	}

	severity, verb := finding.Error, "expires"
	switch left := cert.NotAfter.Sub(f.Now); {
	case left >= CertWarning:
		return nil
	case left >= CertError:
		severity = finding.Warning
	case left <= 0:
		verb = "expired"
	}

	return reportRAPICertificate(severity, verb+" "+cert.NotAfter.UTC().Format(time.RFC3339))
}

func reportRAPICertificate(severity finding.Severity, problem string) finding.List {
	return finding.List{{
		Code:     CodeRAPICertificate,
		Severity: severity,
		Text:     "the remote API's own certificate " + problem,
		Remedies: AdviseRAPICertificate(),
	}}
}
