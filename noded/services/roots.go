package services

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/rpc"
)

// readRoots reports which root certificates each of the named grants has on disk. A grant whose files
// cannot be read is omitted, so the report confirms nothing about it. readRoots also returns the
// content of each grant's cert.pem, by grant name.
func (f *Follower) readRoots(k *known, names []string) (list []rpc.RootsReport, certificates map[string][]byte) {
	certificates = map[string][]byte{}
	for _, name := range names {
		if k != nil && k.List.Item(name) != nil && k.List.Item(name).Authority() == "" {
			// Skip grants without a CA: the administrator may have named a plain file ca.pem.
			continue
		}

		files, err := f.cfg.Files.Files(name)
		certificates[name] = files[grants.CertFile]
		if err == nil && files[grants.RootFile] != nil {
			roots := parseCertificates(files[grants.RootFile])
			r := rpc.RootsReport{Grant: name, Trusted: []cluster.Digest{}, Issuer: f.signatures.findIssuer(name, files[grants.CertFile], roots)}
			for _, root := range roots {
				r.Trusted = append(r.Trusted, cluster.DigestOf(root.Raw))
			}
			list = append(list, r)
		}
	}
	return list, certificates
}

func parseCertificates(text []byte) (list []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			list = append(list, cert)
		}
	}
	return list
}

// signatures caches, for each grant, which root certificate was last verified to have signed the
// grant's certificate. This speeds up reports, which every revocation waits for.
type signatures struct {
	mu      sync.Mutex
	byGrant map[string]signature
}

type signature struct{ cert, root cluster.Digest }

// findIssuer checks which of the given root certificates signed a PEM certificate. It returns the
// digest of that root certificate, or zero if there is none. The grant's name is the cache key.
func (s *signatures) findIssuer(grant string, text []byte, roots []*x509.Certificate) cluster.Digest {
	certs := parseCertificates(text)
	if len(certs) == 0 {
		return cluster.Digest{}
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	for _, root := range roots {
		this := signature{cluster.DigestOf(certs[0].Raw), cluster.DigestOf(root.Raw)}
		if s.byGrant[grant] == this || (bytes.Equal(root.SubjectKeyId, certs[0].AuthorityKeyId) && certs[0].CheckSignatureFrom(root) == nil) {
			s.byGrant[grant] = this
			return this.root
		}
	}
	return cluster.Digest{}
}
