package candmap

import (
	"crypto"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/newer"
)

// Signature is one signature of an envelope. KeyID is the SHA-256 of the 32-byte public
// key, so it reveals nothing else.
type Signature struct {
	KeyID cluster.Digest `json:"keyid"`
	Sig   []byte         `json:"sig"`
}

// Envelope is a DSSE envelope: a payload, its type, and signatures of both. Copies share
// the payload and the signatures, so these must not be modified.
type Envelope struct {
	PayloadType string      `json:"payloadType"`
	Payload     []byte      `json:"payload"`
	Signatures  []Signature `json:"signatures"`
}

// typePrefix begins the payloadType of all documents of Rolekey.
const typePrefix = "application/vnd.rolekey."

// maxEnvelopeItems limits the values in the JSON of an envelope: three members, and for
// each signature an object with two.
const maxEnvelopeItems = 8 + 4*MaxSignatures

// Encode returns the canonical JSON form.
func (e Envelope) Encode() []byte {
	e.Payload = notNil(e.Payload)
	e.Signatures = slices.Clone(notNil(e.Signatures))
	for i := range e.Signatures {
		e.Signatures[i].Sig = notNil(e.Signatures[i].Sig)
	}
	b, err := json.Marshal(e)
	if err != nil { // strings, bytes and digests always marshal
		panic(fmt.Sprintf("encode envelope: %v", err))
	}
	return b
}

// ParseEnvelope decodes the canonical form, accepts no other, and checks all limits. It
// does not verify signatures.
func ParseEnvelope(b []byte) (Envelope, error) {
	e, err := decodeCanonical(b, MaxEnvelope, maxEnvelopeItems, func(e *Envelope) ([]byte, error) {
		return e.Encode(), e.checkShape()
	})
	if err != nil {
		return Envelope{}, wrapCode("parse envelope", err)
	}
	return *e, nil
}

// checkShape checks everything that does not depend on the type of the document.
func (e Envelope) checkShape() error {
	switch {
	case len(e.PayloadType) > 128 || !strings.HasPrefix(e.PayloadType, typePrefix):
		return newFormatError("not a Rolekey document")
	case len(e.Payload) > MaxMapPayload:
		return cluster.Errorf(cluster.CodeTooLarge, "payload of %d bytes, the limit is %d", len(e.Payload), MaxMapPayload)
	case len(e.Signatures) > MaxSignatures:
		return cluster.Errorf(cluster.CodeTooLarge, "%d signatures, the limit is %d", len(e.Signatures), MaxSignatures)
	}
	for i, s := range e.Signatures {
		if len(s.Sig) != ed25519.SignatureSize {
			return newFormatError("signature %d has %d bytes, want %d", i, len(s.Sig), ed25519.SignatureSize)
		}
		if i > 0 && slices.ContainsFunc(e.Signatures[:i], func(o Signature) bool { return o.KeyID == s.KeyID }) {
			return newFormatError("two signatures of key %s", s.KeyID.Short())
		}
	}
	return nil
}

// check is the first step of every verification: the type, then the limits. Only after it
// may signatures be verified.
func (e Envelope) check(payloadType string, maxPayload int) error {
	if e.PayloadType != payloadType {
		return wrongType(e.PayloadType, payloadType)
	}
	if len(e.Payload) > maxPayload {
		return cluster.Errorf(cluster.CodeTooLarge, "payload of %d bytes, the limit is %d", len(e.Payload), maxPayload)
	}
	return e.checkShape()
}

// checkMap is check for a map of any format.
func (e Envelope) checkMap() error {
	if IsMapType(e.PayloadType) {
		return e.check(e.PayloadType, MaxMapPayload)
	}
	return e.check(MapType, MaxMapPayload)
}

// decodeMap reads the map of an envelope whose signatures or hash were checked. The format of the
// payload must be the one that the envelope's type names.
func (e Envelope) decodeMap() (*Map, error) {
	m, err := DecodeMap(e.Payload)
	if err == nil && m.Type() != e.PayloadType {
		return nil, newFormatError("map of type %.64q in an envelope of type %.64q", m.Type(), e.PayloadType)
	}
	return m, err
}

// wrongType returns the error for an unexpected type. A format of a later release has an
// error code of its own.
func wrongType(got, want string) error {
	if strings.HasPrefix(got, typePrefix) && !IsMapType(got) && got != BeaconType {
		return newer.Errorf("the format %.64q", got)
	}
	return newFormatError("document of type %.64q, want %s", got, want)
}

// Hash returns the SHA-256 of the payload. It identifies the document: the same payload
// with other signatures is the same document.
func (e Envelope) Hash() cluster.Digest { return cluster.DigestOf(e.Payload) }

// MapEnvelope puts signatures on an encoded map that this program made.
func MapEnvelope(payload []byte, by ...Signature) Envelope {
	return Envelope{PayloadType: TypeOfMap(payload), Payload: payload, Signatures: by}
}

// SignMap signs an encoded map that this program made.
func SignMap(k crypto.Signer, payload []byte) (Signature, error) {
	return Sign(k, TypeOfMap(payload), payload)
}

// KeyIDOf returns the KeyID of a key's signatures.
func KeyIDOf(pub ed25519.PublicKey) cluster.Digest { return cluster.DigestOf(pub) }

// pae is the pre-authentication encoding of DSSE, the bytes that are signed. It contains
// the lengths, so that type and payload cannot be confused.
func pae(payloadType string, payload []byte) []byte {
	b := make([]byte, 0, len("DSSEv1")+len(payloadType)+len(payload)+44)
	b = append(b, "DSSEv1 "...)
	b = strconv.AppendInt(b, int64(len(payloadType)), 10)
	b = append(append(b, ' '), payloadType...)
	b = append(b, ' ')
	b = strconv.AppendInt(b, int64(len(payload)), 10)
	return append(append(b, ' '), payload...)
}

// Sign signs a payload. The signer must hold an Ed25519 key.
func Sign(priv crypto.Signer, payloadType string, payload []byte) (Signature, error) {
	pub, ok := priv.Public().(ed25519.PublicKey)
	if !ok {
		return Signature{}, fmt.Errorf("sign %s: want an Ed25519 key, have %T", payloadType, priv.Public())
	}
	sig, err := priv.Sign(nil, pae(payloadType, payload), crypto.Hash(0))
	if err != nil {
		return Signature{}, fmt.Errorf("sign %s: %w", payloadType, err)
	}
	return Signature{KeyID: KeyIDOf(pub), Sig: sig}, nil
}

// Signers counts the distinct keys among keys with a valid signature. It ignores
// signatures of other keys. It returns 0 for an envelope that exceeds the limits.
func (e Envelope) Signers(keys []SigningKey) int { return newProof(e).countSigners(keys) }

func (e Envelope) signatureOf(id cluster.Digest) []byte {
	for _, s := range e.Signatures {
		if s.KeyID == id {
			return s.Sig
		}
	}
	return nil
}

// Merge returns the envelope with more signatures, one for each key, up to the limit.
// Verify a signature before you merge it, or invalid ones may use up the limit.
func Merge(e Envelope, sigs ...Signature) Envelope {
	e.Signatures = slices.Clone(e.Signatures)
	for _, s := range sigs {
		if len(e.Signatures) < MaxSignatures && e.signatureOf(s.KeyID) == nil {
			e.Signatures = append(e.Signatures, s)
		}
	}
	return e
}
