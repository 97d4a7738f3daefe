package pki

import (
	"time"

	"rolekey/internal/input/recipients"
)

// Limits of what others send.
const (
	maxCSR         = 4096 // DER of a certificate request
	maxCert        = 8192 // DER of a certificate
	maxPEMFile     = 32 << 10
	maxRoots       = 4 // certificates of a root pool: two during a rotation
	maxAddresses   = 8 // IP addresses of one node
	maxTokenText   = 600
	maxRecords     = 256
	maxActor       = 256
	maxRecipients  = recipients.MaxKeys
	maxCandidates  = 3 // addresses in a join token
	maxCommonName  = 64
	rootCertsBytes = maxRoots * maxPEMFile
	maxHosts       = 32 << 10 // JSON of a statement of host keys
	maxSignature   = 128

	// MaxHostKeys is how many host keys a statement may have.
	MaxHostKeys = 8
)

// Lifetimes of certificates.
//
// The certificates of nodes live long. They are trusted because of their pins in
// the signed map, not because of their dates. And a third of their lifetime must be
// longer than a year in which every machine was off (G7). The clients of RAPI have
// no map, so its certificate is short-lived.
const (
	LifetimeCA   = 20 * 365 * day
	LifetimeNode = 4 * 365 * day
	LifetimeRAPI = 90 * day

	// Administrators' certificates.
	LifetimeAdmin    = 365 * day
	MaxLifetimeAdmin = 5 * 365 * day

	// Grace is how long after the end of its certificates a node may still ask for
	// new ones. The pin in the roster authorizes that; a removed node has no pin.
	// Grace only limits for how long a key that everybody forgot can be used. It is
	// as long as the year in which every machine may be off.
	Grace = 365 * day

	day      = 24 * time.Hour
	backdate = time.Hour // for clocks that are behind the issuer's
)

// maxChain bounds an administrator's own certificate chain for RAPI.
const maxChain = 8

// Lifetimes of admission records.
const (
	DefaultTTL = time.Hour
	MaxTTL     = 7 * day
	MinTTL     = time.Minute
	retention  = 7 * day // how long ended records are kept, for audits
)

// Limits of the files with which an administrator opens something.
const (
	maxRecoveryFile = 64 << 10
)
