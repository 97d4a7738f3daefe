package sshkeys

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"strings"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
)

// aliases maps the signature algorithm names that sshd also accepts as a key type to the canonical name
// of that type.
var aliases = map[string]string{
	ssh.KeyAlgoRSASHA256:                          ssh.KeyAlgoRSA,
	ssh.KeyAlgoRSASHA512:                          ssh.KeyAlgoRSA,
	"webauthn-sk-ecdsa-sha2-nistp256@openssh.com": ssh.KeyAlgoSKECDSA256,
}

func resolveAlias(name string) string { return cmp.Or(aliases[name], name) }

// shortNames maps abbreviated key type names to canonical ones. sshd accepts the abbreviations inside a
// key blob, ignoring case.
var shortNames = map[string]string{
	"rsa": ssh.KeyAlgoRSA, "ed25519": ssh.KeyAlgoED25519, "ed25519-sk": ssh.KeyAlgoSKED25519, "ecdsa-sk": ssh.KeyAlgoSKECDSA256,
}

// blobField is a function that returns the canonical form of one field in a public key's wire encoding.
type blobField func([]byte) []byte

// blobFields has, for each key type that Rolekey can authorize, one canonicalizing function per field
// that follows the type name in the key's wire encoding.
var blobFields = map[string][]blobField{
	ssh.KeyAlgoRSA:        {trimNumber, trimNumber},
	ssh.KeyAlgoED25519:    {bytes.Clone},
	ssh.KeyAlgoECDSA256:   {trimText, bytes.Clone},
	ssh.KeyAlgoECDSA384:   {trimText, bytes.Clone},
	ssh.KeyAlgoECDSA521:   {trimText, bytes.Clone},
	ssh.KeyAlgoSKED25519:  {bytes.Clone, trimText},
	ssh.KeyAlgoSKECDSA256: {trimText, bytes.Clone, trimText},
}

// trimText removes the trailing NUL byte that sshd tolerates in a string field of a key.
func trimText(b []byte) []byte { return bytes.TrimSuffix(b, []byte{0}) }

// trimNumber removes the leading zeros that an mpint does not need (RFC 4251 §5).
func trimNumber(b []byte) []byte {
	for len(b) > 0 && b[0] == 0 && (len(b) == 1 || b[1] < 0x80) {
		b = b[1:]
	}
	return b
}

// canonicalizeKey converts a public key blob to the canonical encoding that candidate maps and
// fingerprints use. This is needed to compare keys as sshd does, because sshd accepts several encodings
// of the same key. A blob of an unknown type or form is returned unchanged.
func canonicalizeKey(blob []byte) cluster.SSHKey {
	name := string(trimText([]byte(blobType(blob))))
	name = cmp.Or(shortNames[strings.ToLower(name)], resolveAlias(name))

	rest := cryptobyte.String(blob)
	out := appendField(nil, []byte(name))
	var value cryptobyte.String
	ok := readString(&rest, &value)
	for _, canonicalize := range blobFields[name] {
		ok = ok && readString(&rest, &value)
		out = appendField(out, canonicalize(value))
	}

	if !ok || !rest.Empty() {
		return keyOfBlob(string(blob))
	}
	return cluster.SSHKey{Type: name, Blob: out}
}

func appendField(blob, value []byte) []byte {
	return append(binary.BigEndian.AppendUint32(blob, uint32(len(value))), value...)
}
