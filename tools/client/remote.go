package client

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/strictoml"
	"rolekey/internal/input/usertext"
	"rolekey/internal/paths"
	"rolekey/pki"
	"rolekey/tools/console"
)

// Server describes how to reach RAPI from a workstation. It is also the content of a profile,
// ~/.config/rolekey/NAME.toml. Paths in a profile are relative to the profile's directory.
type Server struct {
	// URL is a comma-separated list of URLs of the remote API.
	URL string `toml:"-"`

	// Cert is the file with the administrator's certificate, optionally followed by CA certificates.
	Cert string `toml:"cert"`
	Key  string `toml:"key"`

	// CA is the file with the CA certificates that verify the server. If CA is empty, the additional
	// certificates in Cert are used, or the system's CAs if there are none.
	CA string `toml:"ca"`

	// Via is a comma-separated list of hosts through which the master is reached over SSH.
	Via string `toml:"via"`
}

// MaxPEM limits the size of a file with certificates or a key, and of a profile.
const MaxPEM = 64 << 10

var profileName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9_-][A-Za-z0-9_.-]{0,63}$`) })

// ReadProfile reads ~/.config/rolekey/NAME.toml.
func ReadProfile(name string) (*Server, error) {
	if !profileName().MatchString(name) {
		return nil, console.UsageErrorf("profile %.64q: want a name of letters, digits, dots, hyphens and underlines", name)
	}

	dir, err := os.UserConfigDir()
	if err != nil {
		return nil, fmt.Errorf("find profiles: %w", err)
	}

	dir = filepath.Join(dir, "rolekey")
	path := filepath.Join(dir, name+".toml")
	text, err := usertext.Read(path, nil, MaxPEM)
	if err != nil {
		return nil, fmt.Errorf("read profile: %w", err)
	}

	var profile struct {
		Server
		URLs urlList `toml:"url"`
	}
	if err := strictoml.Decode(path, string(text), &profile); err != nil {
		return nil, err
	}

	r := profile.Server
	r.URL = string(profile.URLs)
	if onlySSH := r.Via != "" && r == (Server{Via: r.Via}); !onlySSH && (r.URL == "" || r.Cert == "" || r.Key == "") {
		return nil, console.UsageErrorf("profile %s: url, cert and key must be set, or only via", path)
	}

	for _, p := range []*string{&r.Cert, &r.Key, &r.CA} {
		if *p != "" && !filepath.IsAbs(*p) {
			*p = filepath.Join(dir, *p)
		}
	}

	return &r, nil
}

// NewRemote makes a client of RAPI over the network.
func NewRemote(at paths.Layout, r *Server) (*Client, error) {
	urls, err := urlList(r.URL).parse()
	if err != nil {
		return nil, err
	}

	pair, err := r.loadKeyPair()
	if err != nil {
		return nil, fmt.Errorf("read certificate and key: %w", err)
	}

	roots, err := r.loadRoots(pair)
	if err != nil {
		return nil, err
	}

	// Present only the first certificate. The others in the file are CAs for verifying the server.
	pair.Certificate = pair.Certificate[:1]
	c := &Client{Layout: at, base: urls[0], listed: urls, remote: true, server: *r, hasCA: roots != nil}
	c.http.Transport = &http.Transport{
		TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{pair}, RootCAs: roots},
		DialContext:         (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
		TLSHandshakeTimeout: 20 * time.Second, // needed because connecting succeeds even if masterd is frozen
		DisableCompression:  true,
		MaxIdleConnsPerHost: 1,
		ForceAttemptHTTP2:   true,
		// Without pings, a request would wait for minutes if its server died or lost the cluster address.
		HTTP2: &http.HTTP2Config{SendPingTimeout: 2 * time.Second, PingTimeout: 15 * time.Second},
	}
	return c, nil
}

// clusterOrganization is the organization in the subject of every cluster's CA.
const clusterOrganization = "Rolekey"

// explainUnknownCA returns the error for the certificate cert of the given server, whose CA is not
// trusted. The hint has the command that fetches the cluster's current CA only if cert claims to be from
// a cluster's CA, because that command replaces the CA certificates that the user has.
func (c *Client) explainUnknownCA(server string, cert *x509.Certificate) error {
	host, _, _ := net.SplitHostPort(strings.TrimPrefix(server, "https://"))
	file, format := c.server.Cert, pki.FormatCertUpdate
	if c.server.CA != "" {
		file, format = c.server.CA, pki.FormatCAUpdate
	}

	err := cluster.Errorf(cluster.CodeUnavailable, "no CA certificate in %s verifies the certificate of %s", file, server)
	if cert != nil && !slices.Contains(cert.Issuer.Organization, clusterOrganization) {
		return err.WithHint("its issuer, %.120q, is not a cluster's CA. If you gave the remote API that certificate "+
			"(renew-crypto --rapi-certificate), append the certificate of your CA to %s, or name its file as ca in the profile. "+
			"Otherwise another server or a proxy answers at that address", cert.Issuer.String(), file)
	}
	if c.server.CA == "" && !c.server.beginsWithOwnCertificate() {
		// The command below keeps only the first certificate of the file.
		return err.WithHint("move your own certificate to the beginning of %s, and try again to see how to replace the CA's", file)
	}
	return err.WithHint("renew-crypto, --autolock=yes and restore can give the cluster another CA. Your own certificate stays valid. "+
		"To get that CA:\n  %s\n"+
		"Without an SSH login, get %s from an administrator, and put cat ca.pem in the place of ssh; %s. "+
		"If the CA has not changed, this may be another cluster",
		format(file, pki.FormatCAFetch("root", host)), pki.FindCASource(), pki.SharedAccountNote)
}
