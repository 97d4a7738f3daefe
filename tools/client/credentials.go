package client

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"rolekey/internal/input/pemfile"
	"rolekey/tools/console"
)

// loadKeyPair reads the caller's key and the certificates in r.Cert. The caller's own certificate comes
// first in the result.
func (r *Server) loadKeyPair() (tls.Certificate, error) {
	pair, err := r.readPair()
	if err != nil {
		return tls.Certificate{}, err
	}
	return pair.MakeTLSCertificate(), nil
}

func (r *Server) readPair() (*pemfile.Pair, error) {
	certs, err := pemfile.Read(r.Cert, MaxPEM)
	if err != nil {
		return nil, err
	}
	keys, err := pemfile.Read(r.Key, MaxPEM)
	if err != nil {
		return nil, err
	}

	pair, err := pemfile.ParsePair(certs, keys)
	switch {
	case errors.Is(err, pemfile.ErrNoCertificate):
		return nil, fmt.Errorf("%s contains %w", r.Cert, err)
	case errors.Is(err, pemfile.ErrNoKey):
		return nil, fmt.Errorf("%s contains %w", r.Key, err)
	}
	return pair, err
}

// loadRoots returns the CA certificates with which to verify the server: those in r.CA, or else the
// certificates that follow the caller's own in pair. A nil pool means that the system's CAs are used.
func (r *Server) loadRoots(pair tls.Certificate) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	if r.CA != "" {
		certs, err := readCertificates(r.CA)
		if err != nil {
			return nil, fmt.Errorf("read CA certificate: %w", err)
		}
		for _, cert := range certs {
			pool.AddCert(cert.Certificate)
		}
		return pool, nil
	}

	if len(pair.Certificate) == 1 {
		return nil, nil
	}

	for _, der := range pair.Certificate[1:] {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("read CA certificate: %w", err)
		}
		pool.AddCert(cert)
	}
	return pool, nil
}

func readCertificates(path string) ([]pemfile.Certificate, error) {
	blocks, err := pemfile.Read(path, MaxPEM)
	if err != nil {
		return nil, err
	}
	certs, err := blocks.ParseCertificates()
	if errors.Is(err, pemfile.ErrNoCertificate) {
		return nil, console.UsageErrorf("%s contains %v", path, err)
	}
	return certs, err
}

// beginsWithOwnCertificate reports whether the administrator's certificate is the first one in r.Cert.
func (r *Server) beginsWithOwnCertificate() bool {
	pair, err := r.readPair()
	return err == nil && !slices.ContainsFunc(pair.Chain, func(c pemfile.Certificate) bool { return c.Block.Line < pair.Chain[0].Block.Line })
}
