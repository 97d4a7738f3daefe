package candmap

import (
	"crypto/ed25519"

	"rolekey/cluster"
)

// proof is an envelope while it is being verified. A map is checked against several lists of
// keys, which mostly overlap, so each signature is verified only once.
type proof struct {
	Envelope
	message []byte                  // what was signed; nil until it is needed
	valid   map[cluster.Digest]bool // the results so far, by KeyID
}

func newProof(e Envelope) *proof { return &proof{Envelope: e, valid: map[cluster.Digest]bool{}} }

// countSigners implements Envelope.Signers.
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
