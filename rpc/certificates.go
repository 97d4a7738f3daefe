package rpc

import "rolekey/cluster"

// Kinds of certificates of a node, as in CertificateRequest.
const (
	CertServer    = "server"
	CertIdentity  = "identity"
	CertCandidate = "candidate"
)

// CertPrepareRequest asks a node for the requests for its next certificates. The
// node makes new keys for them, and uses these once it is told to install the
// certificates. The same request again gives the same keys. Without kinds the
// request only asks which authorities and roster the node uses.
type CertPrepareRequest struct {
	Incarnation uint64   `json:"incarnation"`
	Kinds       []string `json:"kinds"`
}

// CertPrepareReply has the authorities and the roster that the node uses, and the
// requests for certificates.
type CertPrepareReply struct {
	Requests []CertRequest `json:"requests"`
	// Roots has the SHA-256 hashes of the authorities that the node trusts.
	Roots []cluster.Digest `json:"roots"`
	// Roster is the hash of the roster that the node uses, or zero if it has none.
	Roster cluster.Digest `json:"roster"`
}

// CertRequest asks for one certificate. Used identifies the certificate in use: by
// the pin of its key, or for a candidate by the digest of the certificate.
type CertRequest struct {
	Kind string         `json:"kind"`
	CSR  []byte         `json:"csr"` // PKCS#10, DER
	Used cluster.Digest `json:"used"`
}

// CertInstallRequest tells a node to use certificates that were issued for the keys
// it prepared. The node does so only when its own map and roster list them.
type CertInstallRequest struct {
	Incarnation  uint64          `json:"incarnation"`
	Certificates []InstalledCert `json:"certificates"`
}

// InstalledCert is one certificate to install.
type InstalledCert struct {
	Kind        string `json:"kind"`
	Certificate []byte `json:"certificate"` // DER
}

// CertInstallReply lists the digests of the certificates in use, in the order of
// the request.
type CertInstallReply struct {
	Used []cluster.Digest `json:"used"`
}
