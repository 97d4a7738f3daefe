package candmap

import (
	"bytes"
	"slices"
)

// Authority lists the keys that must sign the next map. A node verifies a new map against the authority
// of the map that it already holds, so no map can authorize itself. Voters can replace the authority
// within an epoch. Only the recovery keys can begin a new epoch.
type Authority struct {
	Voters   []SigningKey // the voters' public keys, sorted by their bytes
	Recovery Recovery
}

// Authority returns the keys that may sign the map after m: the signing keys of m's voters, and its
// recovery keys.
func (m *Map) Authority() Authority {
	a := Authority{Recovery: m.Recovery}
	for i := range m.Candidates {
		if m.Candidates[i].Voter {
			a.Voters = append(a.Voters, m.Candidates[i].Signing)
		}
	}
	slices.SortFunc(a.Voters, func(x, y SigningKey) int { return bytes.Compare(x, y) })
	return a
}

// Majority returns how many voters must sign.
func (a Authority) Majority() int { return len(a.Voters)/2 + 1 }

// Equal reports whether a and b have the same voter keys, recovery keys and recovery threshold.
func (a Authority) Equal(b Authority) bool {
	return slices.EqualFunc(a.Voters, b.Voters, equalKeys) && a.Recovery.equal(b.Recovery)
}

func (r Recovery) equal(o Recovery) bool {
	return r.Threshold == o.Threshold && slices.EqualFunc(r.Keys, o.Keys, equalKeys)
}

func equalKeys(a, b SigningKey) bool { return bytes.Equal(a, b) }

// signedByVoters reports whether a majority of the voters signed the envelope e.
func (a Authority) signedByVoters(e *proof) bool {
	return len(a.Voters) > 0 && e.countSigners(a.Voters) >= a.Majority()
}

// signedByRecovery reports whether at least Recovery.Threshold of the recovery keys signed the envelope
// e. It reports false if there are no recovery keys.
func (a Authority) signedByRecovery(e *proof) bool {
	return a.Recovery.Threshold > 0 && e.countSigners(a.Recovery.Keys) >= int(a.Recovery.Threshold)
}

// basis is what the signatures of a new map are checked against: the keys that may sign it, and the
// epoch to which those keys belong.
type basis struct {
	Authority
	epoch uint64
}

// hasEnoughSignatures reports whether the envelope e is signed by a majority of b's voters or by enough
// of b's recovery keys. The result is false if b is nil. Every acceptable map passes this check, so an
// envelope that fails need not be parsed.
func (b *basis) hasEnoughSignatures(e *proof) bool {
	return b != nil && (b.signedByVoters(e) || b.signedByRecovery(e))
}

// checkSignatures reports whether the envelope e has all the signatures that b requires for the map m,
// which is the payload of e.
//
// Within an epoch, a majority of b's voters must sign. A change of existing recovery keys also needs
// the threshold number of those keys. Only the recovery keys can raise the epoch, and only by one. If m
// changes the voters, the recovery keys or the epoch, a majority of m's own voters must sign, too.
func (b *basis) checkSignatures(m *Map, e *proof) bool {
	next := m.Authority()
	switch {
	case m.Epoch == b.epoch:
		if !b.signedByVoters(e) {
			return false
		}
		if b.Recovery.Threshold > 0 && !b.Recovery.equal(next.Recovery) && !b.signedByRecovery(e) {
			return false
		}
		return b.Equal(next) || next.signedByVoters(e)
	case m.Epoch == b.epoch+1:
		return b.signedByRecovery(e) && next.signedByVoters(e)
	default:
		return false
	}
}
