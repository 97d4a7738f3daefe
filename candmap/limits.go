package candmap

import (
	"time"
)

// Limits for maps, beacons, rosters and their envelopes. They are checked before any cryptography and
// before any allocation whose size the sender chooses.
const (
	MaxSignatures    = 16        // signatures on one envelope
	MaxMapPayload    = 256 << 10 // bytes of a decoded map payload
	MaxBeaconPayload = 512
	MaxEnvelope      = 400 << 10 // bytes of a JSON envelope
	MaxCandidates    = 64
	MaxVoters        = 7
	MaxAddresses     = 8
	MaxFrom          = 16
	MaxSSHBlob       = 2048 // bytes of one public key blob
	MaxPeople        = 64   // people in a map of format 2 or 3
	MaxAllPeople     = 256  // people in a map of format 4, including Map.ScopedPeople
	MaxScopeNodes    = 4096
	MaxPersonKeys    = 8
	MaxPersonName    = 64
	MaxRecoveryKeys  = 16
	MaxDepth         = 8       // nesting depth of JSON
	MaxNumber        = 1 << 53 // numbers stay below this, so that any JSON reader represents them exactly

	// MaxRecoveryThreshold is the largest number of recovery signatures that a map may require. It
	// leaves room on one envelope for the signatures of a majority of seven old voters and a majority
	// of seven new voters.
	MaxRecoveryThreshold = MaxSignatures - 2*(MaxVoters/2+1)

	MaxChain  = 128 // map envelopes in one delivery or response
	MaxRecent = 64  // recent maps kept in addition to those that changed the signing authority
	MaxForks  = 32  // pairs of conflicting envelopes kept as evidence

	RosterBuckets  = 64
	MaxRosterIndex = 64 << 10
	MaxBucket      = 1 << 20
	MaxHostKeys    = 8
	MaxAuthorities = 3
	MaxAuthority   = 2048 // bytes of one CA certificate
	MaxGossipKeys  = 2

	MinLease    = 1 * time.Second
	MaxLease    = 24 * time.Hour
	MinSSHLease = 1 * time.Minute
	MaxSSHLease = 30 * 24 * time.Hour

	MinPeopleLease = 24 * time.Hour
	MaxPeopleLease = 366 * 24 * time.Hour

	// TrustPeriod is how long after the last verified map or beacon a node still accepts a change of
	// the keys that sign maps. After a longer gap, the old keys that the node knows may have been
	// stolen.
	TrustPeriod = 30 * 24 * time.Hour

	// MaxSkew is how far a signer's clock may differ from the timestamp that it signs, in clusters
	// below feature level 9. The replicated state machine depends on this value, so it must never
	// change.
	MaxSkew = 2 * time.Second
)
