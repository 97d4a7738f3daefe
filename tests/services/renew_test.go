package services

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
)

// held are the grants with certificates that the usual file gives to nodes.
var held = [][2]string{{server, "web"}, {server, "db"}, {client, "app"}, {master, "desk"}, {another, "desk"}}

// certificates reads all certificates of a file of a grant.
func (w *world) certificates(node, grant, file string) []*x509.Certificate {
	w.T.Helper()
	text, err := os.ReadFile(w.file(node, grant, file))
	w.Check(err)
	return parse(w.T, text)
}

func parse(t *testing.T, text []byte) (list []*x509.Certificate) {
	t.Helper()
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, c)
	}
	if len(list) == 0 {
		t.Fatalf("no certificate in %q", text)
	}
	return list
}

// serials returns the serial numbers of all certificates that services use.
func (w *world) serials() (list []string) {
	w.T.Helper()
	for _, h := range held {
		list = append(list, h[0]+" "+h[1]+" "+w.certificates(h[0], h[1], "cert.pem")[0].SerialNumber.Text(16))
	}
	return list
}

// TestReadyAfterJoin: when noded join returns, the services of the new node can connect.
func TestReadyAfterJoin(t *testing.T) {
	w := up(t)
	w.welcome(client, grantDir("app"))
	w.sh(client, "noded leave --yes")
	if _, err := os.Lstat(w.file(client, "app", "key.pem")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the key of a node that has left: %v", err)
	}
	w.join(client, "--readd")
	w.welcome(client, grantDir("app"))
}

// TestRenewalsUnderLoad: no connection fails while all certificates are replaced again and
// again.
func TestRenewalsUnderLoad(t *testing.T) {
	w := up(t)
	crowds := []*crowd{w.crowd(client, grantDir("app")), w.crowd(another, grantDir("desk"))}
	for days := 31; days < 36; days++ {
		before := w.serials()
		w.grants(lasting(days))
		w.complete()
		for _, s := range w.serials() {
			if slices.Contains(before, s) {
				t.Errorf("a certificate was not replaced: %s", s)
			}
		}
	}
	for _, c := range crowds {
		c.leave()
	}
}

// TestNewAuthorityUnderLoad: a candidate that loses its role knows the key of the authority.
// So all certificates get another issuer, and no connection fails meanwhile.
func TestNewAuthorityUnderLoad(t *testing.T) {
	w := up(t)
	former := w.certificates(server, "web", "ca.pem")[0]
	apps := w.crowd(client, grantDir("app"))
	w.RunOnMaster("gnt-node", "modify", "-C", "no", another)
	w.WaitUntil("all certificates have another issuer", func(context.Context) error {
		for _, h := range held[:4] {
			if c := w.certificates(h[0], h[1], "cert.pem")[0]; c.CheckSignatureFrom(former) == nil {
				return fmt.Errorf("%s of %s has the former one", h[1], h[0])
			}
		}
		return nil
	})
	w.WaitUntil("the former authority has left ca.pem", func(context.Context) error {
		if n := len(w.certificates(server, "web", "ca.pem")); n != 1 {
			return fmt.Errorf("%d authorities", n)
		}
		return nil
	})
	apps.leave()
	w.RunOnMaster("gnt-node", "modify", "-C", "yes", another)
}

// TestOpenSSLAgrees: OpenSSL accepts the files of a grant as they are, with the lists of
// revoked certificates.
func TestOpenSSLAgrees(t *testing.T) {
	w := up(t)
	for _, h := range held {
		w.sh(h[0], "cd "+grantDir(h[1])+" && openssl verify -x509_strict -crl_check_all -CAfile ca.pem -CRLfile crl.pem cert.pem")
	}
}
