package services

import (
	"crypto"
	"crypto/sha3"
	"crypto/x509"
	"encoding/pem"
	"fmt"

	"software.sslmate.com/src/go-pkcs12"
)

// Kinds of PEM blocks.
const (
	PEMCertificate = "CERTIFICATE"
	PEMCRL         = "X509 CRL"
	pemKey         = "PRIVATE KEY"
)

// PKCS12Password is the password of the files that PKCS12 creates. The password exists only because
// Java refuses key files without one, and Java programs need it to read the key. It is not a secret.
// Like PEM keys, the files are protected by their group and mode.
const PKCS12Password = pkcs12.DefaultPassword

// PEM encodes each of ders as a PEM block of type kind and returns the concatenated blocks.
func PEM(kind string, ders ...[]byte) []byte {
	var out []byte
	for _, der := range ders {
		out = append(out, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})...)
	}
	return out
}

// KeyPEM returns a private key as PKCS #8 in PEM.
func KeyPEM(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode key: %w", err)
	}
	defer clear(der)
	return PEM(pemKey, der), nil
}

// PKCS12 returns a PKCS#12 file with a private key, its certificate and the root certificates,
// encrypted with PKCS12Password. It uses AES-256 and SHA-256, which require OpenSSL 1.1.1, Java 12, or
// an updated Java 8 or 11. Java gives the entry the alias "1" and does not treat the roots as trusted
// CAs; use EncodeTrustStore for that.
//
// The output is deterministic, so that a file changes only when its contents do.
func PKCS12(key crypto.Signer, cert []byte, roots [][]byte) ([]byte, error) {
	leaf, err := x509.ParseCertificate(cert)
	if err != nil {
		return nil, fmt.Errorf("make PKCS#12 file: %w", err)
	}

	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("make PKCS#12 file: %w", err)
	}
	defer clear(secret)

	salts := sha3.NewSHAKE256()
	_, _ = salts.Write(secret) // writing to a hash never fails
	_, _ = salts.Write(cert)

	chain := make([]*x509.Certificate, len(roots))
	for i, root := range roots {
		if chain[i], err = x509.ParseCertificate(root); err != nil {
			return nil, fmt.Errorf("make PKCS#12 file: %w", err)
		}
		_, _ = salts.Write(root)
	}

	file, err := pkcs12.Modern2023.WithRand(salts).Encode(key, leaf, chain, PKCS12Password)
	if err != nil {
		return nil, fmt.Errorf("make PKCS#12 file: %w", err)
	}
	return file, nil
}

// EncodeTrustStore returns a PKCS#12 trust store that makes Java trust each of the DER certificates in
// roots as a CA. The output is deterministic.
//
// The file is not encrypted and has no MAC, so Java reads it with any password or none. An encrypted
// store would look empty to a program that is given no password.
func EncodeTrustStore(roots [][]byte) ([]byte, error) {
	certs := make([]*x509.Certificate, len(roots))
	for i, root := range roots {
		var err error
		if certs[i], err = x509.ParseCertificate(root); err != nil {
			return nil, fmt.Errorf("make trust store: %w", err)
		}
	}

	// The encoder uses each certificate's subject as its alias. The aliases are unique, because every
	// root certificate has a distinct subject.
	file, err := pkcs12.Passwordless.EncodeTrustStore(certs, "")
	if err != nil {
		return nil, fmt.Errorf("make trust store: %w", err)
	}
	return file, nil
}
