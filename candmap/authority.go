package candmap

import (
	"bytes"
	"slices"
)

// Authority lists the keys that must sign the next map. A node judges a map by the authority of the
// one that it holds, so no map can authorize itself. Voters can replace the authority within an
// epoch. Only the recovery keys can begin a new epoch.
type Authority struct {
	Voters   []SigningKey // sorted
	Recovery Recovery
}

// Authority returns the authority that the map establishes.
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

// Equal reports whether a and b trust the same keys in the same way.
func (a Authority) Equal(b Authority) bool {
	return slices.EqualFunc(a.Voters, b.Voters, equalKeys) && a.Recovery.equal(b.Recovery)
}

func (r Recovery) equal(o Recovery) bool {
	return r.Threshold == o.Threshold && slices.EqualFunc(r.Keys, o.Keys, equalKeys)
}

func equalKeys(a, b SigningKey) bool { return bytes.Equal(a, b) }

// signedByVoters reports whether a majority of the voters signed.
func (a Authority) signedByVoters(e *proof) bool {
	return len(a.Voters) > 0 && e.countSigners(a.Voters) >= a.Majority()
}

// signedByRecovery reports whether the recovery threshold signed.
func (a Authority) signedByRecovery(e *proof) bool {
	return a.Recovery.Threshold > 0 && e.countSigners(a.Recovery.Keys) >= int(a.Recovery.Threshold)
}

// basis is an authority and its epoch: the keys that may permit a map.
type basis struct {
	Authority
	epoch uint64
}

// hasEnoughSignatures reports whether the envelope has enough valid signatures to permit some map.
// Only then is it worth parsing.
func (b *basis) hasEnoughSignatures(e *proof) bool {
	return b != nil && (b.signedByVoters(e) || b.signedByRecovery(e))
}

// checkSignatures decides whether m, the payload of e, is valid under b.
//
// Within an epoch a majority of the voters must sign. A change of the recovery keys also
// needs the recovery threshold. Only the recovery threshold can raise the epoch, and only
// by one. The voters of the new map must sign every change of authority, too.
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
