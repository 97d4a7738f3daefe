package pemfile

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The errors for input that lacks a part. They do not name a file.
var (
	ErrNoCertificate = errors.New("no certificate in PEM format")
	ErrNoKey         = errors.New("no private key in PEM format")
)

// Certificate is a parsed certificate and its block.
type Certificate struct {
	*x509.Certificate
	Block Block
}

func (b Block) isCertificate() bool {
	return strings.EqualFold(b.Type, "CERTIFICATE") || strings.EqualFold(b.Type, "X509 CERTIFICATE")
}

// ParseCertificates returns the certificates among the blocks, each only once. It fails if one is
// damaged, and returns ErrNoCertificate if there is none.
func (blocks Blocks) ParseCertificates() ([]Certificate, error) {
	var certs []Certificate
	for _, b := range blocks {
		if !b.isCertificate() {
			continue
		}

		cert, err := x509.ParseCertificate(bytes.Clone(b.Bytes)) // a copy, so that Clear leaves cert intact
		if err != nil {
			return nil, fmt.Errorf("%s: the certificate that begins here is damaged or not supported (%w)", b.Locate(), err)
		}
		if !slices.ContainsFunc(certs, func(c Certificate) bool { return c.Equal(cert) }) {
			certs = append(certs, Certificate{cert, b})
		}
	}

	if len(certs) == 0 {
		return nil, ErrNoCertificate
	}
	return certs, nil
}

// SelectOtherCertificates returns the blocks that hold certificates in a form that ParseCertificates
// does not read, such as PKCS #7.
func (blocks Blocks) SelectOtherCertificates() Blocks {
	return slices.DeleteFunc(slices.Clone(blocks), func(b Block) bool {
		return b.isCertificate() || (b.Type != "PKCS7" && b.Type != "CMS" && !strings.HasSuffix(b.Type, "CERTIFICATE"))
	})
}

// SelectKeys returns the blocks that hold private keys.
func (blocks Blocks) SelectKeys() Blocks {
	return slices.DeleteFunc(slices.Clone(blocks), func(b Block) bool { return !strings.HasSuffix(b.Type, "PRIVATE KEY") })
}

// parseKey returns the only private key among the blocks, and its block.
func (blocks Blocks) parseKey() (crypto.Signer, Block, error) {
	keys := blocks.SelectKeys()
	if len(keys) == 0 {
		return nil, Block{}, ErrNoKey
	}

	b := keys[0]
	for _, other := range keys {
		switch {
		case other.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(other.Headers["Proc-Type"], "ENCRYPTED"):
			return nil, b, fmt.Errorf("%s: the private key is encrypted with a passphrase; "+
				"(umask 077; openssl pkey -in FILE -out NEWFILE) writes it without one", other.Locate())
		case other.Type == "OPENSSH PRIVATE KEY":
			return nil, b, fmt.Errorf("%s: this is a key for SSH, not the key of a certificate", other.Locate())
		case !bytes.Equal(other.Bytes, b.Bytes):
			return nil, b, fmt.Errorf("%s: a second private key begins here: keep only the key of the certificate", other.Locate())
		}
	}

	key := parseSigner(b.Bytes)
	if key == nil {
		return nil, b, fmt.Errorf("%s: the private key that begins here is damaged, or is not RSA, ECDSA or Ed25519", b.Locate())
	}
	return key, b, nil
}

// parseSigner parses a private key in any of the formats that OpenSSL writes, or returns nil. It drops
// the parsers' errors, because they may reveal something about the key.
func parseSigner(der []byte) crypto.Signer {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		signer, _ := key.(crypto.Signer)
		return signer
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	return nil
}

// Pair is a private key with its certificate and the certificates that were supplied with it.
type Pair struct {
	// Chain begins with the first certificate for Key. Its issuers follow in the order of issuance, and
	// then all other certificates.
	Chain    []Certificate
	Key      crypto.Signer
	KeyBlock Block
}

// ParsePair combines the certificates among certs with the private key among keys. The certificates
// may be in any order.
func ParsePair(certs, keys Blocks) (*Pair, error) {
	all, err := certs.ParseCertificates()
	if err != nil {
		return nil, err
	}
	key, block, err := keys.parseKey()
	if err != nil {
		return nil, err
	}

	p := &Pair{Key: key, KeyBlock: block}
	leaf := slices.IndexFunc(all, p.HasKeyOf)
	if leaf < 0 {
		return nil, fmt.Errorf("%s: this private key and the certificates in %s do not belong together", block.Locate(), all[0].Block.File)
	}
	p.Chain = orderChain(all, leaf)
	return p, nil
}

// HasKeyOf reports whether cert is a certificate for p.Key.
func (p *Pair) HasKeyOf(cert Certificate) bool {
	public, ok := p.Key.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(cert.PublicKey)
}

// orderChain returns certs in the order of Pair.Chain, beginning with certs[leaf].
func orderChain(certs []Certificate, leaf int) (chain []Certificate) {
	rest := slices.Clone(certs)
	for next := leaf; next >= 0; {
		cert := rest[next]
		chain = append(chain, cert)
		rest = slices.Delete(rest, next, next+1)
		next = slices.IndexFunc(rest, cert.namesAsIssuer)
	}
	return append(chain, rest...)
}

// namesAsIssuer reports whether c refers to issuer by its subject and, if both have one, its key ID.
// The signature is left to the peer that verifies the chain.
func (c Certificate) namesAsIssuer(issuer Certificate) bool {
	hasKeyIDs := len(c.AuthorityKeyId) > 0 && len(issuer.SubjectKeyId) > 0
	return bytes.Equal(c.RawIssuer, issuer.RawSubject) && (!hasKeyIDs || bytes.Equal(c.AuthorityKeyId, issuer.SubjectKeyId))
}

// MakeTLSCertificate returns the key and the whole chain for use with package tls.
func (p *Pair) MakeTLSCertificate() tls.Certificate {
	out := tls.Certificate{PrivateKey: p.Key, Leaf: p.Chain[0].Certificate}
	for _, cert := range p.Chain {
		out.Certificate = append(out.Certificate, cert.Raw)
	}
	return out
}
