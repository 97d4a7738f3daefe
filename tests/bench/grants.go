package main

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// services are the grants while revocations are measured: every node trusts the authority.
const services = `[authority.services]
[grant.all]
to = ["all"]
certificate = "services"
[grant.extra]
to = ["tag:extra"]
certificate = "services"
`

// grants measures how soon all nodes know that a certificate is revoked, when its node loses
// the tag for which it had the grant.
func (b *bench) grants(ctx context.Context) error {
	nodes, err := b.c.Nodes(ctx)
	if err != nil {
		return err
	}
	text := filepath.Join(b.c.Dir(), "grants.toml")
	if err := os.WriteFile(text, []byte(services), 0o600); err != nil {
		return fmt.Errorf("grants: %w", err)
	}
	defer os.Remove(text)
	if _, err := b.command(ctx, "gnt-cluster", "grants", "apply", text); err != nil {
		return err
	}
	var last, command []float64
	for range b.rounds {
		known, took, err := b.revocation(ctx, nodes)
		if err != nil {
			return err
		}
		last, command = append(last, ms(known)), append(command, ms(took))
	}
	show(fmt.Sprintf("last of %d crl.pem lists a certificate, after the command's start", len(nodes)), "ms", last)
	show("gnt-node remove-tags that takes a grant: wall time", "ms", command)
	return nil
}

// revocation gives the last node a grant and takes it back. It returns when the last node
// knew that the certificate is revoked, and how long the command took.
func (b *bench) revocation(ctx context.Context, nodes []lab.Node) (known, took time.Duration, err error) {
	loser := nodes[len(nodes)-1]
	if _, err := b.command(ctx, "gnt-node", "add-tags", loser.Name, "extra"); err != nil {
		return 0, 0, err
	}
	var cert *x509.Certificate
	if _, err := kit.Until(ctx, patience, func(context.Context) (err error) {
		cert, err = certificateOf(loser, "extra")
		return err
	}); err != nil {
		return 0, 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	done := make(chan error, 1)
	start := time.Now()
	go func() {
		var err error
		took, err = b.command(ctx, "gnt-node", "remove-tags", loser.Name, "extra")
		done <- err
	}()
	for {
		err := everywhereRevoked(nodes, cert)
		if known = time.Since(start); err == nil || ctx.Err() != nil {
			err = errors.Join(err, <-done)
			return known, took, err
		}
		// why-sleep: this is the resolution of the figure, and the nodes need the processor.
		time.Sleep(time.Millisecond)
	}
}

func grantFile(n lab.Node, grant, name string) string {
	return n.File(filepath.Join("/var/lib/rolekey/grants", grant, name))
}

func certificateOf(n lab.Node, grant string) (*x509.Certificate, error) {
	text, err := os.ReadFile(grantFile(n, grant, "cert.pem"))
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fmt.Errorf("cert.pem of %s has no certificate", n.Name)
	}
	return x509.ParseCertificate(block.Bytes)
}

// everywhereRevoked returns nil if the lists of all nodes have the certificate.
func everywhereRevoked(nodes []lab.Node, c *x509.Certificate) error {
	for _, n := range nodes {
		text, err := os.ReadFile(grantFile(n, "all", "crl.pem"))
		if err != nil {
			return err
		}
		block, _ := pem.Decode(text)
		if block == nil || !bytes.Contains(block.Bytes, c.SerialNumber.Bytes()) {
			return fmt.Errorf("crl.pem of %s does not list the certificate", n.Name)
		}
	}
	return nil
}
