package candmap

import (
	"crypto/ed25519"

	"rolekey/cluster"
)

// proof wraps an envelope during verification, and caches the result for each signature. A map is
// checked against several lists of keys that mostly overlap, and the cache avoids verifying a signature
// twice.
type proof struct {
	Envelope
	message []byte                  // the signed bytes; computed on first use
	valid   map[cluster.Digest]bool // cached verification results, by KeyID
}

func newProof(e Envelope) *proof { return &proof{Envelope: e, valid: map[cluster.Digest]bool{}} }

// countSigners returns how many distinct keys among keys have validly signed the envelope. It
// implements Envelope.Signers.
func (p *proof) countSigners(keys []SigningKey) (n int) {
	if p.checkShape() != nil {
		return 0
	}
	for i, k := range keys {
		if !containsKey(keys[:i], k) && p.isSignedBy(k) {
			n++
		}
	}
	return n
}

func (p *proof) isSignedBy(k SigningKey) bool {
	id := KeyIDOf(k.Public())
	valid, known := p.valid[id]
	if !known {
		valid = p.verifySignature(k, p.signatureOf(id))
		p.valid[id] = valid
	}
	return valid
}

func (p *proof) verifySignature(k SigningKey, sig []byte) bool {
	if sig == nil || len(k) != ed25519.PublicKeySize {
		return false
	}
	if p.message == nil {
		p.message = pae(p.PayloadType, p.Payload)
	}
	return ed25519.Verify(k.Public(), p.message, sig)
}
