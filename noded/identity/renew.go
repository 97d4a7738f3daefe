package identity

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/report/pending"
	"rolekey/internal/task"
	"rolekey/pki"
	"rolekey/rpc"
)

// Delays and intervals of the certificate renewal loop.
const (
	renewFirst        = 100 * time.Millisecond // first retry delay; doubles up to renewRetry
	renewRetry        = time.Minute
	renewPollInterval = time.Minute // polling interval; one long timer would miss changes of the clock
)

// Renew renews this node's certificates when they are due, until ctx ends. On a new node it also
// notifies the master that the node has joined, which invalidates the node's join token.
func (c *Certificates) Renew(ctx context.Context) error {
	wait := renewFirst
	told := false
	for {
		news := c.cfg.News.Wait() // wake on roster changes: a new name or address needs new certificates
		next, err := c.renewDue(ctx)
		c.progress.Finish(news, err)

		if err != nil && ctx.Err() == nil {
			c.cfg.Log.Info("certificates are not renewed yet", zap.Error(err))
			if text := c.Lapsed(); text != "" && !told {
				told = true
				c.cfg.Log.Error(text)
			}

			next = wait
			wait = task.Backoff{First: renewFirst, Max: renewRetry}.Next(wait)
			news = nil
		} else {
			wait = renewFirst
		}

		if err := task.Pause(ctx, next, news); err != nil {
			return err
		}
	}
}

// ListPending reports whether the Renew loop has unfinished work. Each signal on Config.News requires a
// check of the certificates. The work is pending until that check and any necessary renewal have
// succeeded.
func (c *Certificates) ListPending() []pending.Work {
	return c.progress.Report(pending.Certificates, c.cfg.News.Wait())
}

// renewDue renews each certificate that has reached its renewal time or has an outdated name or
// address. It returns the delay until the next check.
func (c *Certificates) renewDue(ctx context.Context) (time.Duration, error) {
	if err := c.reportContact(ctx); err != nil {
		return 0, err
	}

	next := task.Align(renewPollInterval)
	for _, kind := range []string{rpc.CertServer, rpc.CertIdentity} {
		id, err := c.pair(kind).Identify()
		if err != nil {
			return 0, err
		}

		if left := id.RenewAt().Sub(c.cfg.Now()); left > 0 && !c.misnamed(id) {
			next = min(next, left)
			continue
		}

		if err := c.renewOne(ctx, c.pair(kind), kind, id); err != nil {
			return 0, fmt.Errorf("renew %s certificate: %w", kind, err)
		}
	}

	return next, nil
}

// reportContact notifies the master that this node has joined. Once that has succeeded, further calls
// do nothing.
func (c *Certificates) reportContact(ctx context.Context) error {
	if !atomicfile.Exists(c.contactPath()) {
		return nil
	}
	if _, err := c.cfg.Ask(ctx, rpc.CertificateRequest{}); err != nil {
		return fmt.Errorf("report first contact: %w", err)
	}
	if err := atomicfile.Remove(c.contactPath()); err != nil {
		return err
	}
	close(c.contacted)
	c.cfg.Log.Info("this node has joined", zap.Stringer("cluster", c.cfg.Identity.Cluster))
	return nil
}

// Lapsed returns an error message with advice if one of this node's certificates expired too long ago
// to be renewed, according to the local clock. Otherwise it returns "".
func (c *Certificates) Lapsed() string {
	for _, p := range []*Pair{c.Server, c.Caller} {
		if id, err := p.Identify(); err == nil && id.Lapsed(c.cfg.Now()) {
			return fmt.Sprintf("the %s certificate of this node expired %s, more than %d days ago, "+
				"so it cannot be renewed: check the clock of this node; if it is right, run noded leave --yes, "+
				"and then noded join - with a new join token. Unless this machine is a copy of a node that runs, "+
				"get it on the master with: gnt-node add --readd %s",
				id.Kind, id.NotAfter.UTC().Format(time.RFC3339), pki.Grace/(24*time.Hour), c.name())
		}
	}
	return ""
}

// misnamed reports whether a certificate, described by id, has a different name or different addresses
// than this node's entry in the roster.
func (c *Certificates) misnamed(id pki.Identity) bool {
	n := c.cfg.Identity.Entry(c.cfg.View())
	return n != nil && (n.Name != id.Name || !slices.Equal(n.Addresses, id.Addresses))
}

// renewOne replaces one certificate. The master answers only after the roster lists the
// new key, so this node can use the certificate at once.
func (c *Certificates) renewOne(ctx context.Context, p *Pair, kind string, old pki.Identity) error {
	key, err := p.next()
	if err != nil {
		return err
	}
	req, err := requestFor(key)
	if err != nil {
		return err
	}

	der, err := c.cfg.Ask(ctx, rpc.CertificateRequest{Kind: kind, CSR: req.DER})
	if err != nil {
		return err
	}
	cert, err := pki.ParseCertDER(der)
	if err != nil {
		return err
	}

	id, err := pki.VerifyChain(c.Roots(), []*x509.Certificate{cert}, old.Kind, c.cfg.Now())
	switch {
	case err != nil:
		return err
	case id.Node != c.cfg.Identity.Node || id.Pin != req.Pin:
		return cluster.Errorf(cluster.CodeIdentityMismatch, "the master issued a certificate for another node or key")
	}

	if err := c.trustedCAs.save(); err != nil {
		return err
	}
	return c.use(p, kind, cert, old, id)
}
