package main

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"rolekey/internal/paths"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// databases is what nodes with the tag db get in the demo.
const databases = `[authority.demo]
[grant.db]
to = ["tag:db"]
certificate = "demo"
`

// services shows a certificate that follows a tag.
func (t *teller) services(ctx context.Context) {
	var stays, loses lab.Node
	var lost *x509.Certificate
	ready := t.claim("nodes with the tag db get certificates for their database", func() (string, error) {
		r, err := t.c.Feed(ctx, t.master, databases, "gnt-cluster", "grants", "apply", "-")
		if err == nil {
			err = r.Want(0)
		}
		if err != nil {
			return "", err
		}
		for name, n := range map[string]*lab.Node{"node4": &stays, "node5": &loses} {
			if *n, err = t.node(ctx, name); err != nil {
				return "", err
			}
			if _, err := t.c.Must(ctx, 0, t.master, "gnt-node", "add-tags", name, "db"); err != nil {
				return "", err
			}
		}
		_, err = kit.Until(ctx, patience, func(context.Context) error {
			_, first := certificateOf(stays)
			var second error
			lost, second = certificateOf(loses)
			return errors.Join(first, second)
		})
		return fmt.Sprintf("%s after the first command", ms(time.Since(r.Started))), err
	})
	if !ready {
		return
	}
	t.claim("node5 loses the tag: its key is gone, its certificate refused", func() (string, error) {
		r, err := t.c.Must(ctx, 0, t.master, "gnt-node", "remove-tags", "node5", "db")
		if err != nil {
			return "", err
		}
		if _, err := os.Stat(grantFile(loses, "key.pem")); !errors.Is(err, os.ErrNotExist) {
			return "", fmt.Errorf("node5 still has a key: %v", err)
		}
		return "done everywhere in " + ms(r.Took), revokedOn(stays, lost)
	})
}

func grantFile(n lab.Node, name string) string {
	return filepath.Join(paths.Layout{Root: n.Root}.GrantsDir(), "db", name)
}

// block reads the first PEM block of a file.
func block(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	b, _ := pem.Decode(text)
	if b == nil {
		return nil, fmt.Errorf("%s is not in PEM", path)
	}
	return b.Bytes, nil
}

func certificateOf(n lab.Node) (*x509.Certificate, error) {
	der, err := block(grantFile(n, "cert.pem"))
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// revokedOn returns nil if the services of a node must refuse a certificate.
func revokedOn(n lab.Node, cert *x509.Certificate) error {
	der, err := block(grantFile(n, "crl.pem"))
	if err != nil {
		return err
	}
	list, err := x509.ParseRevocationList(der)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(list.RevokedCertificateEntries, func(e x509.RevocationListEntry) bool { return e.SerialNumber.Cmp(cert.SerialNumber) == 0 }) {
		return fmt.Errorf("%s does not know that the certificate is revoked", n.Short())
	}
	return nil
}
