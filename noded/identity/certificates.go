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
	"rolekey/internal/audit"
	"rolekey/internal/paths"
	"rolekey/internal/pending"
	"rolekey/internal/wake"
	"rolekey/pki"
	"rolekey/rpc"
)

// ContactFile is in the node folder of a new node until the keyserver has heard
// from it.
const ContactFile = "first-contact"

// Config is what the certificates of a node need from their daemon.
type Config struct {
	Paths    paths.Layout
	Identity Identity
	View     func() *candmap.View // the view in force
	News     *wake.Bell           // rings when the view or a certificate changes
	Now      func() time.Time
	Log      *zap.Logger
	Audit    *audit.Log

	// Ask requests a certificate from the master's keyserver. A request without a kind
	// only reports that this node has joined.
	Ask func(context.Context, rpc.CertificateRequest) ([]byte, error)
	// Candidate makes masterd install the certificate of a master candidate. Without a
	// certificate, masterd makes the key for the next one.
	Candidate func(ctx context.Context, certificate []byte) (rpc.CandidateKeys, error)
}

// Certificates holds the certificates of this node and the authorities that it trusts.
// All methods may be called concurrently.
type Certificates struct {
	Server *Pair // for the server
	Caller *Pair // for calls to other nodes

	cfg         Config
	authorities authorities
	contacted   chan struct{} // closed once the keyserver knows that this node has joined

	progress pending.Progress[<-chan struct{}] // of Renew, by News
}

// Open loads the certificates from the node folder.
func Open(cfg Config) (*Certificates, error) {
	c := &Certificates{cfg: cfg, contacted: make(chan struct{})}
	if !atomicfile.Exists(c.contactPath()) {
		close(c.contacted)
	}
	if err := c.authorities.open(cfg.Paths.CACert()); err != nil {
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

// Contacted is closed once the keyserver knows that this node has joined.
func (c *Certificates) Contacted() <-chan struct{} { return c.contacted }

// Roots returns the authorities that this node trusts.
func (c *Certificates) Roots() *pki.Roots { return c.authorities.get() }

// RootDigests returns the digests of their certificates.
func (c *Certificates) RootDigests() []cluster.Digest { return c.authorities.digests() }

// FollowRoots replaces the trusted authorities by those that the roster lists, and
// reports whether they changed. An error means that the roster's authorities are invalid
// or could not be saved.
func (c *Certificates) FollowRoots(v *candmap.View) (changed bool, err error) {
	return c.authorities.follow(v, c.cfg.Identity.Cluster)
}

// pair returns the certificate of a kind, or nil if masterd keeps it.
func (c *Certificates) pair(kind string) *Pair {
	return map[string]*Pair{rpc.CertServer: c.Server, rpc.CertIdentity: c.Caller}[kind]
}

// name returns this node's current name.
func (c *Certificates) name() string { return string(c.cfg.Identity.NameIn(c.cfg.View())) }

// use installs a certificate that has been checked.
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
