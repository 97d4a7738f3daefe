package pki

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"fmt"

	"rolekey/cluster"
)

// CSR holds the public key of a verified certificate signing request. All other contents of the request
// are ignored.
type CSR struct {
	PublicKey crypto.PublicKey
	Pin       cluster.Digest // SHA-256 of the key's SubjectPublicKeyInfo
}

// NewCSR returns a certificate request in DER (RFC 2986) that contains only the
// public key, since the issuer reads nothing else.
func NewCSR(key crypto.Signer) ([]byte, error) {
	if err := CheckPublicKey(key.Public()); err != nil {
		return nil, fmt.Errorf("make certificate request: %w", err)
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		return nil, fmt.Errorf("make certificate request: %w", err)
	}
	return der, nil
}

// ParseCSR parses a DER certificate request and verifies the request's signature. A valid signature
// proves that the sender has the private key. The key type is checked first, so that a sender cannot
// force an expensive verification with a huge key.
func ParseCSR(der []byte) (CSR, error) {
	if len(der) > maxCSR {
		return CSR{}, cluster.Errorf(cluster.CodeTooLarge, "certificate request: over %d bytes", maxCSR)
	}

	req, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return CSR{}, cluster.Errorf(cluster.CodeBadFormat, "certificate request: %v", err)
	}

	if err := CheckPublicKey(req.PublicKey); err != nil {
		return CSR{}, cluster.Errorf(cluster.CodeBadFormat, "certificate request: %v", err)
	}
	if err := req.CheckSignature(); err != nil {
		return CSR{}, cluster.Errorf(cluster.CodeBadSignature, "certificate request: %v", err)
	}

	pin, err := PinOfKey(req.PublicKey)
	if err != nil {
		return CSR{}, fmt.Errorf("certificate request: %w", err)
	}
	return CSR{PublicKey: req.PublicKey, Pin: pin}, nil
}
