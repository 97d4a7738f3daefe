package candmap

import (
	"fmt"
	"time"
)

// Limits of the documents. They are checked before any cryptography and before any
// allocation whose size the sender chooses.
const (
	MaxSignatures    = 16        // on one envelope
	MaxMapPayload    = 256 << 10 // bytes of a decoded map payload
	MaxBeaconPayload = 512
	MaxEnvelope      = 400 << 10 // bytes of a JSON envelope
	MaxCandidates    = 64
	MaxVoters        = 7
	MaxAddresses     = 8
	MaxFrom          = 16
	MaxSSHBlob       = 2048 // bytes of one public key blob
	MaxPeople        = 64   // in formats 2 and 3
	MaxAllPeople     = 256  // in format 4, with the scoped ones
	MaxScopeNodes    = 4096
	MaxPersonKeys    = 8
	MaxPersonName    = 64
	MaxRecoveryKeys  = 16
	MaxDepth         = 8       // nesting of JSON
	MaxNumber        = 1 << 53 // every number in a document is exact in any JSON reader

	// MaxRecoveryThreshold leaves room on one envelope for the signatures of a majority of
	// seven old and of seven new voters, beside the recovery signatures.
	MaxRecoveryThreshold = MaxSignatures - 2*(MaxVoters/2+1)

	MaxChain  = 128 // envelopes in one delivery or answer
	MaxRecent = 64  // versions kept that do not change the authority
	MaxForks  = 32  // pairs of envelopes kept as evidence

	RosterBuckets  = 64
	MaxRosterIndex = 64 << 10
	MaxBucket      = 1 << 20
	MaxHostKeys    = 8
	MaxAuthorities = 3
	MaxAuthority   = 2048 // bytes of a certificate
	MaxGossipKeys  = 2

	MinLease    = 1 * time.Second
	MaxLease    = 24 * time.Hour
	MinSSHLease = 1 * time.Minute
	MaxSSHLease = 30 * 24 * time.Hour

	MinPeopleLease = 24 * time.Hour
	MaxPeopleLease = 366 * 24 * time.Hour

	// TrustPeriod is how long after the last verified time a node still accepts a change
	// of authority. After it, keys of the old authority may have been stolen.
	TrustPeriod = 30 * 24 * time.Hour

	// MaxSkew is how far a signer's clock may be from the time it signs, below feature level 9.
	// The state machine uses it, so it never changes.
	MaxSkew = 2 * time.Second

	// LeastLease is the shortest map lease that a cluster may be given.
	LeastLease = MaxSkew
)

// CheckLeases returns why a cluster should not be given these leases, or nil. A map may
// contain a lease shorter than LeastLease, but then the master loses its office again and
// again if the voters' clocks differ by as much as MaxSkew.
//
// Deprecated: Rolekey does not use it.
func CheckLeases(lease, sshLease time.Duration) error {
	switch {
	case lease < LeastLease || lease > MaxLease:
		return fmt.Errorf("map lease %s: want %s to %s", lease, LeastLease, MaxLease)
	case sshLease < MinSSHLease || sshLease > MaxSSHLease:
		return fmt.Errorf("ssh lease %s: want %s to %s", sshLease, MinSSHLease, MaxSSHLease)
	}
	return nil
}
