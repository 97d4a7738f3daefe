package services

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/pki/services"
	"rolekey/rpc"
)

// pair is a certificate with its private key.
type pair struct {
	cert *x509.Certificate
	key  crypto.Signer
}

// readPair parses the certificate and private key in a grant's files. It returns nil if either is
// missing or damaged, or if they do not match.
func readPair(files map[string][]byte) *pair {
	cert, _ := pem.Decode(files[grants.CertFile])
	key, _ := pem.Decode(files[grants.KeyFile])
	if cert == nil || key == nil {
		return nil
	}
	defer clear(key.Bytes)

	c, err := x509.ParseCertificate(cert.Bytes)
	if err != nil {
		return nil
	}

	parsed, err := x509.ParsePKCS8PrivateKey(key.Bytes)
	signer, ok := parsed.(crypto.Signer)
	if err != nil || !ok {
		return nil
	}
	if own, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool }); !ok || !own.Equal(c.PublicKey) {
		return nil
	}
	return &pair{c, signer}
}

// serial returns the certificate's serial number. ok is false if the number does not have the length
// that this cluster's masters use.
func (p *pair) serial() (s grants.Serial, ok bool) {
	b := p.cert.SerialNumber.Bytes()
	return s, len(b) == copy(s[:], b) && len(b) == len(s)
}

// files returns the contents of a certificate grant's files, by file name: the certificate, the key,
// and the root certificates and CRLs of the given CA. If pkcs12 is true, it adds a PKCS #12 bundle.
func (p *pair) files(a *authority, pkcs12 bool) (map[string][]byte, error) {
	key, err := services.KeyPEM(p.key)
	if err != nil {
		return nil, err
	}
	files, err := a.encodeFiles()
	if err != nil {
		return nil, err
	}

	cert := services.PEM(services.PEMCertificate, p.cert.Raw)
	files[grants.CertFile] = cert
	files[grants.KeyFile] = key
	files[grants.BothFile] = slices.Concat(cert, key)

	if pkcs12 {
		if files[grants.P12File], err = services.PKCS12(p.key, p.cert.Raw, a.Roots); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// signer returns the CA in k that issued the certificate, judging by its authority key ID, or nil if k
// has no such CA.
func (p *pair) signer(k *known) *authority {
	return k.authority(func(a *grants.Authority) bool {
		return slices.ContainsFunc(a.Roots, func(der []byte) bool {
			root, err := x509.ParseCertificate(der)
			return err == nil && bytes.Equal(root.SubjectKeyId, p.cert.AuthorityKeyId)
		})
	})
}

// report returns the status report for a grant that has this certificate: its expiry, renewal time and
// serial number.
func (p *pair) report(grant string) rpc.GrantReport {
	serial, _ := p.serial()
	return rpc.GrantReport{Name: grant, Ends: p.cert.NotAfter, Renews: services.RenewAt(p.cert).UTC().Truncate(time.Second), Serial: serial.String()}
}

var (
	errNoIssuer = errors.New("the master named no authority that can issue its certificate")
	errRevoked  = errors.New("the certificate was revoked")
)

// check returns an error unless the certificate and its key match the grant i, and the certificate is
// valid at the time now and not revoked.
func (p *pair) check(k *known, i *grants.Item, now time.Time) error {
	a, root := k.issuer(i)
	if a == nil {
		return errNoIssuer
	}

	if err := p.checkDates(now); err != nil {
		return err
	}
	if err := services.Check(p.cert.Raw, root, p.key.Public(), services.RequestFor(&k.List, i), now); err != nil {
		return err
	}

	s, _ := p.serial()
	if _, revoked := slices.BinarySearchFunc(a.Revoked.Serials, s, func(a, b grants.Serial) int { return slices.Compare(a[:], b[:]) }); revoked {
		return errRevoked
	}
	return nil
}
