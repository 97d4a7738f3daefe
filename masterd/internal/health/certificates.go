package health

import (
	"crypto/x509"
	"encoding/pem"
	"time"

	"rolekey/internal/finding"
)

// The time before a certificate's expiry from which that is a warning, and an error.
const (
	CertWarning = 30 * 24 * time.Hour
	CertError   = 7 * 24 * time.Hour
)

// CodeRAPICertificate is the code of the finding that the site's own certificate for the remote API
// must be replaced. Rolekey renews all other certificates automatically.
const CodeRAPICertificate finding.Code = "rapi-certificate"

// AdviseRAPICertificate returns the remedies that replace the site's own certificate for the remote API.
func AdviseRAPICertificate() []finding.Remedy {
	return []finding.Remedy{
		finding.RunInCluster("gnt-cluster renew-crypto --rapi-certificate FILE"),
		adviseInCluster("or, for one from the cluster's CA", "gnt-cluster renew-crypto --new-rapi-certificate"),
	}
}

// CheckRAPICertificate returns a finding if the site's own certificate for the remote API expires
// soon or is not readable. It has the severity that verify gives it.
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
