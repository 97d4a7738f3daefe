package gossip

import (
	"fmt"

	"rolekey/candmap"
)

// couldProve reports whether the envelope has signatures that claim to be from a majority
// of the map's voters. It does not verify them, but refuses most junk without a signature
// check.
func couldProve(env candmap.Envelope, m *candmap.Verified) bool {
	auth := m.Authority()
	n := 0
	for _, k := range auth.Voters {
		id := candmap.KeyIDOf(k.Public())
		for _, s := range env.Signatures {
			if s.KeyID == id {
				n++
				break
			}
		}
	}
	return len(auth.Voters) > 0 && n >= auth.Majority()
}

// trim returns a copy of env that has only the valid signatures of a bare majority of m's voters, the
// fewest that a receiver accepts. It returns an error if env has too few.
func trim(env candmap.Envelope, m *candmap.Verified) (candmap.Envelope, error) {
	if env.PayloadType != candmap.BeaconType {
		return candmap.Envelope{}, fmt.Errorf("trim announcement: it is not a beacon")
	}

	auth := m.Authority()
	bare := candmap.Envelope{PayloadType: env.PayloadType, Payload: env.Payload}
	for _, k := range auth.Voters {
		if len(bare.Signatures) == auth.Majority() {
			break
		}

		id := candmap.KeyIDOf(k.Public())
		for _, s := range env.Signatures {
			one := bare
			one.Signatures = []candmap.Signature{s}
			if s.KeyID == id && one.Signers([]candmap.SigningKey{k}) == 1 {
				bare = candmap.Merge(bare, s)
				break
			}
		}
	}

	if n := len(bare.Signatures); n == 0 || n < auth.Majority() {
		return candmap.Envelope{}, fmt.Errorf("trim announcement: %d of %d voters signed, want %d", n, len(auth.Voters), auth.Majority())
	}
	return bare, nil
}

// addSignatures returns env with as many of the given signatures added as fit into MaxMessage bytes. It
// does not verify them.
func addSignatures(env candmap.Envelope, more []candmap.Signature) candmap.Envelope {
	for _, s := range more {
		larger := candmap.Merge(env, s)
		if len(larger.Encode()) > MaxMessage {
			break
		}
		env = larger
	}
	return env
}
