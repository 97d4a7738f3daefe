package grants

// The files of a grant.
const (
	CertFile     = "cert.pem"
	KeyFile      = "key.pem"
	BothFile     = "both.pem" // certificate and key, for programs that must never see two that do not match
	P12File      = "bundle.p12"
	RootFile     = "ca.pem"
	TrustP12File = "trust.p12"
	CRLFile      = "crl.pem"
	CRLDERFile   = "crl.der"
	SecretFile   = "secret"
)

// Part is a content of a grant. A service reads it from any one of the files that have it.
type Part string

// The parts.
const (
	PartRoots       Part = "roots"
	PartCertificate Part = "certificate"
	PartCRL         Part = "crl"
	PartValue       Part = "value" // a secret or a file
)

// FindPart returns the part that a file of a grant with an authority has, and PartValue for other names.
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

// NameFile returns the file by which people know the part.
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

// Evidence says whether a service uses the files of its grant.
type Evidence string

// The kinds of evidence.
const (
	EvidenceConfirmed   Evidence = "confirmed"   // by the start of its main process, or by a handshake
	EvidenceUnconfirmed Evidence = "unconfirmed" // it is not known
	EvidenceStopped     Evidence = "stopped"     // the unit has no process
	EvidenceFailed      Evidence = "failed"      // the unit has failed, or uses former files
)

// ServiceCounts counts the units of all grants by their Evidence, once for each node.
type ServiceCounts struct {
	Confirmed   int `json:"confirmed"`
	Unconfirmed int `json:"unconfirmed"`
	Stopped     int `json:"stopped"`
	Failed      int `json:"failed"`
}
