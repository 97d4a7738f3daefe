package client

import (
	"crypto/x509"
	"slices"
)

// adviseOnName returns the hint for a server whose certificate lacks the host name of the URL.
func adviseOnName(mismatch x509.HostnameError) string {
	if !slices.Contains(mismatch.Certificate.Issuer.Organization, clusterOrganization) {
		return "the certificate is not from a cluster's CA. If you gave it to the remote API (renew-crypto --rapi-certificate), " +
			"use one of its subject alternative names in the URL. Otherwise another server or a proxy answers at that address"
	}
	return "use the full name or the address of a master candidate in the URL. A DNS alias or a load balancer " +
		"needs a certificate of your own (renew-crypto --rapi-certificate)"
}
