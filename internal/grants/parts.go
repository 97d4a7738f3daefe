package grants

// Names of the files that a node writes for a grant.
const (
	CertFile     = "cert.pem"
	KeyFile      = "key.pem"
	BothFile     = "both.pem" // certificate and key in one file, so that a program never reads a mismatched pair
	P12File      = "bundle.p12"
	RootFile     = "ca.pem"
	TrustP12File = "trust.p12"
	CRLFile      = "crl.pem"
	CRLDERFile   = "crl.der"
	SecretFile   = "secret"
)

// Part is one kind of content that a grant delivers, such as the certificate or the revocation list.
// Several files may hold the same part, and a service can read it from any one of them.
type Part string

// The kinds of content that a grant can deliver.
const (
	PartRoots       Part = "roots"
	PartCertificate Part = "certificate"
	PartCRL         Part = "crl"
	PartValue       Part = "value" // the content of a secret or file grant
)

// FindPart returns the kind of content that the named file of a certificate or trust grant holds. For
// any other file name it returns PartValue.
func FindPart(file string) Part {
	switch file {
	case RootFile, TrustP12File:
		return PartRoots
	case CertFile, KeyFile, BothFile, P12File:
		return PartCertificate
	case CRLFile, CRLDERFile:
		return PartCRL
	}
	return PartValue
}

// NameFile returns the file name that represents p in messages to users.
func (p Part) NameFile() string {
	switch p {
	case PartRoots:
		return RootFile
	case PartCertificate:
		return CertFile
	case PartCRL:
		return CRLFile
	}
	return "file"
}

// Evidence states what is known about whether a service is using the current files of its grant.
type Evidence string

// The possible values of Evidence.
const (
	EvidenceConfirmed   Evidence = "confirmed"   // the start of the main process or a TLS handshake shows that the files are in use
	EvidenceUnconfirmed Evidence = "unconfirmed" // it is unknown whether the service uses the current files
	EvidenceStopped     Evidence = "stopped"     // the unit has no process
	EvidenceFailed      Evidence = "failed"      // the unit has failed, or still uses old files
)

// ServiceCounts counts the systemd units of all grants by whether they use their current files (see
// Evidence). A unit is counted once for each node.
type ServiceCounts struct {
	Confirmed   int `json:"confirmed"`
	Unconfirmed int `json:"unconfirmed"`
	Stopped     int `json:"stopped"`
	Failed      int `json:"failed"`
}
