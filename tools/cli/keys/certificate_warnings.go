package keys

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"rolekey/internal/grants"
	"rolekey/internal/input/pemfile"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
)

// fetchClusterNames returns the names and addresses at which clients may reach the remote API,
// beginning with the cluster's name. It includes all nodes, because any node may become a candidate.
func fetchClusterNames(ctx context.Context, a *core.App) ([]string, error) {
	var info wire.Info
	if err := a.Client.Get(ctx, "/2/info", &info); err != nil {
		return nil, err
	}
	nodes, err := a.FetchNodes(ctx, nil)
	if err != nil {
		return nil, err
	}

	names := []string{string(info.Name), grants.ShortenName(string(info.Name))}
	if prefix, err := netip.ParsePrefix(info.Rolekey.MasterIP); err == nil {
		names = append(names, prefix.Addr().String())
	}
	for _, n := range nodes {
		names = append(names, string(n.Name), grants.ShortenName(string(n.Name)))
		for _, address := range n.Addresses {
			names = append(names, address.String())
		}
	}
	return names, nil
}

// warnOfOtherNames returns a warning if cert is valid for none of names, which come from
// fetchClusterNames. That is no error, because clients may use a DNS alias or a load balancer.
func warnOfOtherNames(cert *x509.Certificate, names []string) finding.List {
	if slices.ContainsFunc(names, func(name string) bool { return cert.VerifyHostname(name) == nil }) {
		return nil
	}
	return finding.List{{
		Code:     "rapi-certificate-names",
		Severity: finding.Warning,
		Advisory: true,
		Text:     "the certificate has none of the names and addresses of the cluster and its nodes: " + describeNames(cert),
		Remedies: []finding.Remedy{finding.GiveAdvice("unless clients connect by one of the certificate's names, " +
			"install a certificate whose subject alternative names include " + names[0] + " or the master candidates")},
	}}
}

// describeNames returns a clause that lists the names and addresses for which cert is valid.
func describeNames(cert *x509.Certificate) string {
	names := slices.Clone(cert.DNSNames)
	for _, address := range cert.IPAddresses {
		names = append(names, address.String())
	}
	if len(names) == 0 {
		return "it has no subject alternative names, and clients ignore its common name"
	}
	return "it is valid for " + safetext.Shorten(safetext.Line(strings.Join(names, ", ")), 300)
}

// warnOfUnusedBlocks returns a warning for each block whose certificates do not become part of the chain.
func warnOfUnusedBlocks(blocks pemfile.Blocks) (warnings finding.List) {
	for _, b := range blocks.SelectOtherCertificates() {
		warnings = append(warnings, finding.Finding{
			Code:     "rapi-certificate-unused",
			Severity: finding.Warning,
			Advisory: true,
			Text:     fmt.Sprintf("%s: a block of type %.40q is not part of the chain that the server sends", b.Locate(), b.Type),
			Remedies: []finding.Remedy{finding.GiveAdvice("if clients need its certificates, convert it to CERTIFICATE blocks " +
				"with openssl pkcs7 -print_certs or openssl x509, and install the file again")},
		})
	}
	return warnings
}
