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
)

// Signature is one signature of an envelope. KeyID is the SHA-256 of the signer's 32-byte public key,
// so it identifies the key and reveals nothing else about the signer.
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

// typePrefix is the common prefix of the payloadType of all Rolekey documents.
const typePrefix = "application/vnd.rolekey."

// maxEnvelopeItems limits the number of names and values in the JSON of an envelope. It allows for the
// three top-level members, plus an object with two members for each signature.
const maxEnvelopeItems = 8 + 4*MaxSignatures

// Encode returns the canonical JSON form.
func (e Envelope) Encode() []byte {
	e.Payload = notNil(e.Payload)
	e.Signatures = slices.Clone(notNil(e.Signatures))
	for i := range e.Signatures {
		e.Signatures[i].Sig = notNil(e.Signatures[i].Sig)
	}
	b, err := json.Marshal(e)
	if err != nil {
		// Unreachable: marshaling strings, bytes and digests cannot fail.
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

// checkShape runs the checks that are common to all document types: the type prefix, the size limits,
// and that signatures have the right length and distinct keys. It does not verify the signatures.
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

// check returns an error if the envelope does not have the given payloadType or exceeds a limit. It is
// the first step of every verification, and must succeed before any signature is verified.
func (e Envelope) check(payloadType string, maxPayload int) error {
	if e.PayloadType != payloadType {
		return wrongType(e.PayloadType, payloadType)
	}
	if len(e.Payload) > maxPayload {
		return cluster.Errorf(cluster.CodeTooLarge, "payload of %d bytes, the limit is %d", len(e.Payload), maxPayload)
	}
	return e.checkShape()
}

// checkMap checks that the envelope has the type of a map, in any supported format, and is within the
// size limits.
func (e Envelope) checkMap() error {
	if IsMapType(e.PayloadType) {
		return e.check(e.PayloadType, MaxMapPayload)
	}
	return e.check(MapType, MaxMapPayload)
}

// decodeMap decodes the payload as a map, and checks that the map's format matches the envelope's
// PayloadType. The caller must have checked the signatures or the hash.
func (e Envelope) decodeMap() (*Map, error) {
	m, err := DecodeMap(e.Payload)
	if err == nil && m.Type() != e.PayloadType {
		return nil, newFormatError("map of type %.64q in an envelope of type %.64q", m.Type(), e.PayloadType)
	}
	return m, err
}

// wrongType returns the error for an envelope with an unexpected payload type. An unknown Rolekey type
// is assumed to come from a later release, and gets a separate error code.
func wrongType(got, want string) error {
	if strings.HasPrefix(got, typePrefix) && !IsMapType(got) && got != BeaconType {
		return cluster.NewerDataErrorf("the format %.64q", got)
	}
	return newFormatError("document of type %.64q, want %s", got, want)
}

// Hash returns the SHA-256 of the payload. It identifies the document: the same payload
// with other signatures is the same document.
func (e Envelope) Hash() cluster.Digest { return cluster.DigestOf(e.Payload) }

// MapEnvelope wraps an encoded map and the given signatures in an envelope. payload is not validated,
// so it must come from Map.Encode.
func MapEnvelope(payload []byte, by ...Signature) Envelope {
	return Envelope{PayloadType: TypeOfMap(payload), Payload: payload, Signatures: by}
}

// SignMap signs an encoded map with k. payload is not validated, so it must come from Map.Encode.
func SignMap(k crypto.Signer, payload []byte) (Signature, error) {
	return Sign(k, TypeOfMap(payload), payload)
}

// KeyIDOf returns the value of Signature.KeyID that identifies the public key pub.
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

// Signers returns how many of the given keys have validly signed the envelope. It counts a repeated key
// once, and ignores signatures of other keys. It returns 0 for an envelope that exceeds the limits.
func (e Envelope) Signers(keys []SigningKey) int { return newProof(e).countSigners(keys) }

func (e Envelope) signatureOf(id cluster.Digest) []byte {
	for _, s := range e.Signatures {
		if s.KeyID == id {
			return s.Sig
		}
	}
	return nil
}

// Merge returns a copy of e with sigs added. It skips keys that have already signed, and stops at
// MaxSignatures. Verify a signature before you merge it, or invalid ones may use up the limit.
func Merge(e Envelope, sigs ...Signature) Envelope {
	e.Signatures = slices.Clone(e.Signatures)
	for _, s := range sigs {
		if len(e.Signatures) < MaxSignatures && e.signatureOf(s.KeyID) == nil {
			e.Signatures = append(e.Signatures, s)
		}
	}
	return e
}
