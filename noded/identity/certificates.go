package identity

import (
	"context"
	"crypto/x509"
	"errors"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/pending"
	"rolekey/internal/task"
	"rolekey/pki"
	"rolekey/rpc"
)

// ContactFile is the name of a marker file in a new node's directory. The file exists until the node
// has notified the master that it has joined.
const ContactFile = "first-contact"

// Config holds the settings and dependencies of Certificates.
type Config struct {
	Paths    paths.Layout
	Identity Identity
	View     func() *candmap.View // returns the current map and roster
	News     *task.Bell           // signalled when the view or a certificate changes
	Now      func() time.Time
	Log      *zap.Logger
	Audit    *audit.Log

	// Ask requests a certificate from the master. A request with an empty Kind only notifies the master
	// that this node has joined.
	Ask func(context.Context, rpc.CertificateRequest) ([]byte, error)
	// Candidate asks the local masterd to install a new master candidate certificate. If
	// certificate is nil, masterd instead creates the key for the next such certificate.
	Candidate func(ctx context.Context, certificate []byte) (rpc.CandidateKeys, error)
}

// Certificates holds this node's certificates and the CAs that it trusts. All methods may be called
// concurrently.
type Certificates struct {
	Server *Pair // TLS server certificate, for incoming calls
	Caller *Pair // TLS client certificate, for calls to other nodes

	cfg        Config
	trustedCAs trustedCAs
	contacted  chan struct{} // closed once the master knows that this node has joined

	progress pending.Progress[<-chan struct{}] // tracks whether Renew has handled the latest signal on cfg.News
}

// Open loads the certificates from the node directory.
func Open(cfg Config) (*Certificates, error) {
	c := &Certificates{cfg: cfg, contacted: make(chan struct{})}
	if !atomicfile.Exists(c.contactPath()) {
		close(c.contacted)
	}
	if err := c.trustedCAs.open(cfg.Paths.CACert()); err != nil {
		return nil, err
	}
	var serverErr, callerErr error
	c.Server, serverErr = openPair(cfg.Paths.NodeDir(), serverPair)
	c.Caller, callerErr = openPair(cfg.Paths.NodeDir(), callerPair)
	return c, errors.Join(serverErr, callerErr)
}

func (c *Certificates) contactPath() string {
	return filepath.Join(c.cfg.Paths.NodeDir(), ContactFile)
}

// Contacted returns a channel that is closed once the master knows that this node has joined.
func (c *Certificates) Contacted() <-chan struct{} { return c.contacted }

// Roots returns the CA certificates that this node trusts.
func (c *Certificates) Roots() *pki.Roots { return c.trustedCAs.get() }

// RootDigests returns the digests of the trusted CA certificates.
func (c *Certificates) RootDigests() []cluster.Digest { return c.trustedCAs.digests() }

// FollowRoots replaces the trusted CAs with those listed in v's roster, and reports whether they
// changed. It returns an error if the roster's CA certificates are invalid or could not be saved.
func (c *Certificates) FollowRoots(v *candmap.View) (changed bool, err error) {
	return c.trustedCAs.follow(v, c.cfg.Identity.Cluster)
}

// pair returns the certificate and key of the given kind. It returns nil for an unknown kind, and for
// the candidate certificate, which masterd holds.
func (c *Certificates) pair(kind string) *Pair {
	return map[string]*Pair{rpc.CertServer: c.Server, rpc.CertIdentity: c.Caller}[kind]
}

// name returns this node's current name.
func (c *Certificates) name() string { return string(c.cfg.Identity.NameIn(c.cfg.View())) }

// use installs cert in p and logs the renewal. The caller must have verified cert. The parameters
// old and id describe the previous and the new certificate.
func (c *Certificates) use(p *Pair, kind string, cert *x509.Certificate, old, id pki.Identity) error {
	if err := p.install(cert); err != nil {
		return err
	}

	c.cfg.Audit.Write(audit.Event{
		Act:    audit.CertificateRenewed,
		Op:     kind,
		Target: c.name(),
		Before: audit.Values{"not_after": old.NotAfter.Format(time.RFC3339)},
		After:  audit.Values{"not_after": id.NotAfter.Format(time.RFC3339)},
	})
	c.cfg.Log.Info("certificate renewed", zap.String("kind", kind), zap.Time("not_after", id.NotAfter))

	c.cfg.News.Ring()
	return nil
}
