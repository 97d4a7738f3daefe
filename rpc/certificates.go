package rpc

import "rolekey/cluster"

// The kinds of certificate that a node can have, as used in the Kind fields of requests.
const (
	CertServer    = "server"
	CertIdentity  = "identity"
	CertCandidate = "candidate"
)

// CertPrepareRequest asks a node for certificate signing requests to renew the certificates listed in
// Kinds. The node generates new keys for them, but uses the keys only after a CertInstallRequest.
// Repeating the request returns the same keys. If Kinds is empty, the node only reports which CAs and
// roster it uses.
type CertPrepareRequest struct {
	Incarnation uint64   `json:"incarnation"`
	Kinds       []string `json:"kinds"`
}

// CertPrepareReply holds the node's certificate signing requests, and identifies the CAs and the roster
// that the node uses.
type CertPrepareReply struct {
	Requests []CertRequest `json:"requests"`

	// Roots holds the SHA-256 hashes of the CA certificates that the node trusts.
	Roots []cluster.Digest `json:"roots"`

	// Roster is the hash of the roster that the node uses, or zero if it has none.
	Roster cluster.Digest `json:"roster"`
}

// CertRequest asks for one new certificate. Used identifies the certificate that the node currently
// uses: it is the hash of the public key or, for the kind CertCandidate, the digest of the whole
// certificate.
type CertRequest struct {
	Kind string         `json:"kind"`
	CSR  []byte         `json:"csr"` // certificate signing request (PKCS#10, DER)
	Used cluster.Digest `json:"used"`
}

// CertInstallRequest tells a node to use new certificates. They are for the keys that the node
// generated for a CertPrepareRequest. The node installs the certificates only once they are listed in
// its own map and roster.
type CertInstallRequest struct {
	Incarnation  uint64          `json:"incarnation"`
	Certificates []InstalledCert `json:"certificates"`
}

// InstalledCert is one certificate to install.
type InstalledCert struct {
	Kind        string `json:"kind"`
	Certificate []byte `json:"certificate"` // X.509 certificate in DER
}

// CertInstallReply lists the digests of the certificates in use, in the order of
// the request.
type CertInstallReply struct {
	Used []cluster.Digest `json:"used"`
}
