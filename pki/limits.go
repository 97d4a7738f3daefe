package pki

import (
	"time"

	"rolekey/internal/input/recipients"
)

// Limits on the size of input from other parties.
const (
	maxCSR         = 4096 // bytes in a DER certificate request
	maxCert        = 8192 // bytes in a DER certificate
	maxPEMFile     = 32 << 10
	maxRoots       = 4 // trusted CA certificates; a CA rotation needs two
	maxAddresses   = 8 // IP addresses per node
	maxTokenText   = 600
	maxRecords     = 256
	maxActor       = 256
	maxRecipients  = recipients.MaxKeys
	maxCandidates  = 3 // master candidate addresses per join token
	maxCommonName  = 64
	rootCertsBytes = maxRoots * maxPEMFile
	maxHosts       = 32 << 10 // bytes in a node's JSON statement of its host keys
	maxSignature   = 128

	// MaxHostKeys is the maximum number of SSH host keys that a node may report in Hosts.
	MaxHostKeys = 8
)

// Lifetimes of certificates. A long lifetime is safe for node certificates, because a certificate is
// trusted only while the signed map or the roster lists a hash of the certificate or of its key. A long
// lifetime is also necessary: the cluster must survive a year with every machine switched off
// (guarantee G7 in docs/security.rst). Renewal is due when a third of the lifetime is left, so that
// third must exceed a year.
//
// The remote API's certificate is short-lived, because API clients have no map against which to check
// the certificate.
const (
	LifetimeCA   = 20 * 365 * day
	LifetimeNode = 4 * 365 * day
	LifetimeRAPI = 90 * day

	MaxLifetimeAdmin = 5 * 365 * day

	// Grace is how long a node may still request new certificates after its old ones have expired. The
	// period is one year, because the cluster must survive a year with every machine switched off. A
	// removed node cannot use this period, because the roster must list the hash of the requesting
	// node's key. The limit only keeps a forgotten key from staying usable forever.
	Grace = 365 * day

	day      = 24 * time.Hour
	backdate = time.Hour // subtracted from NotBefore, to tolerate clocks behind the issuer's
)

// maxChain is the maximum number of certificates in a chain that an administrator supplies for the
// remote API's server.
const maxChain = 8

// Lifetimes of join tokens and of the records that the cluster keeps about them.
const (
	DefaultTTL = time.Hour
	MaxTTL     = 7 * day
	MinTTL     = time.Minute
	retention  = 7 * day // how long a token's record is kept after it expires, for audits
)

// Maximum size in bytes of the file that holds the cluster's recovery key.
const (
	maxRecoveryFile = 64 << 10
)
