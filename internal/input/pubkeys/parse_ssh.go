package pubkeys

import (
	"bytes"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"strings"

	"golang.org/x/crypto/ssh"
)

// This file extends the parsers of golang.org/x/crypto/ssh to key types that OpenSSH supports but that
// library lacks: DSA and ML-DSA. Such keys are parsed as opaque data. They have a fingerprint and can
// be offered to sshd, but cannot verify signatures.

// keyFormat describes the wire format of a key type.
type keyFormat struct {
	name        string
	certificate string // type name of certificates for keys of this type
	fields      int    // number of length-prefixed strings that follow the type name
	isOpaque    bool   // true if x/crypto/ssh may be unable to parse this type
}

// keyFormats lists the wire formats of the known key types. It includes the types that x/crypto/ssh
// supports. A certificate for such a key may be signed by a key of an unsupported type, and the library
// cannot parse that certificate.
var keyFormats = []keyFormat{
	{"ssh-dss", "ssh-dss-cert-v01@openssh.com", 4, true},
	{ssh.KeyAlgoMLDSA44Ed25519, ssh.CertAlgoMLDSA44Ed25519, 1, true},
	{ssh.KeyAlgoRSA, ssh.CertAlgoRSAv01, 2, false},
	{ssh.KeyAlgoED25519, ssh.CertAlgoED25519v01, 1, false},
	{ssh.KeyAlgoECDSA256, ssh.CertAlgoECDSA256v01, 2, false},
	{ssh.KeyAlgoECDSA384, ssh.CertAlgoECDSA384v01, 2, false},
	{ssh.KeyAlgoECDSA521, ssh.CertAlgoECDSA521v01, 2, false},
	{ssh.KeyAlgoSKED25519, ssh.CertAlgoSKED25519v01, 2, false},
	{ssh.KeyAlgoSKECDSA256, ssh.CertAlgoSKECDSA256v01, 3, false},
}

// opaqueKey is an ssh.PublicKey that holds a key or certificate in SSH wire format without interpreting
// it. It cannot verify signatures.
type opaqueKey struct {
	Name   string
	Fields []byte `ssh:"rest"`
}

func (k opaqueKey) Type() string    { return k.Name }
func (k opaqueKey) Marshal() []byte { return ssh.Marshal(k) }

func (opaqueKey) Verify([]byte, *ssh.Signature) error { return errors.ErrUnsupported }

// ParseWireKey reads a key or a certificate in wire format.
func ParseWireKey(blob []byte) (ssh.PublicKey, error) {
	parsed, err := ssh.ParsePublicKey(blob)
	var key opaqueKey
	if err == nil || ssh.Unmarshal(blob, &key) != nil {
		return parsed, err
	}

	for _, format := range keyFormats {
		rest, ok := skipStrings(key.Fields, format.fields)
		if format.isOpaque && format.name == key.Name && ok && len(rest) == 0 {
			return key, nil
		}
	}
	if _, _, ok := SplitCertificate(key); ok {
		return key, nil
	}
	return nil, err
}

// SplitCertificate returns the certified key of an SSH certificate and the CA key that the certificate
// claims to be signed by. It does not verify the certificate. ok is false for a plain key.
func SplitCertificate(certificate ssh.PublicKey) (key, authority ssh.PublicKey, ok bool) {
	if c, ok := certificate.(*ssh.Certificate); ok {
		return c.Key, c.SignatureKey, true
	}

	opaque, _ := certificate.(opaqueKey)
	for _, format := range keyFormats {
		if format.certificate != opaque.Name {
			continue
		}
		var signer opaqueKey
		var tail struct {
			Serial                        uint64
			Role                          uint32
			ID, Principals                []byte
			ValidAfter, ValidBefore       uint64
			Options, Extensions, Reserved []byte
			Signer, Signature             []byte
		}
		fields, _ := skipStrings(opaque.Fields, 1) // skip the certificate's nonce
		rest, ok := skipStrings(fields, format.fields)
		if ok && ssh.Unmarshal(rest, &tail) == nil && ssh.Unmarshal(tail.Signer, &signer) == nil {
			return opaqueKey{format.name, fields[:len(fields)-len(rest)]}, signer, true
		}
	}
	return nil, nil, false
}

// skipStrings skips n length-prefixed strings in SSH wire format and returns the rest of data. ok is
// false if data is too short.
func skipStrings(data []byte, n int) (rest []byte, ok bool) {
	for range n {
		var next opaqueKey
		if ssh.Unmarshal(data, &next) != nil {
			return nil, false
		}
		data = next.Fields
	}
	return data, true
}

// placeholder is a dummy key that ParseAuthorizedKey substitutes for a key of an unsupported type, so that
// x/crypto/ssh can parse the line's options and comment.
const placeholder = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"

// ParseAuthorizedKey reads a line of authorized_keys, or a .pub file.
func ParseAuthorizedKey(line string) (key ssh.PublicKey, comment string, options []string, err error) {
	key, comment, options, _, err = ssh.ParseAuthorizedKey([]byte(line))
	if err == nil {
		return key, comment, options, nil
	}

	for word := range strings.FieldsSeq(line) {
		blob, decodeErr := base64.StdEncoding.DecodeString(word)
		key, parseErr := ParseWireKey(blob)
		if decodeErr != nil || parseErr != nil {
			continue
		}
		before, after, _ := strings.Cut(line, word)
		before, hasType := strings.CutSuffix(strings.TrimRight(before, " \t"), key.Type())
		_, comment, options, _, parseErr = ssh.ParseAuthorizedKey([]byte(before + placeholder + after))
		if hasType && parseErr == nil {
			return key, comment, options, nil
		}
		break
	}
	return nil, "", nil, err
}

// InspectPrivateKey returns the public key in a private key file and reports whether the file is
// protected by a passphrase, without decrypting anything. The returned key is nil unless the file is in
// OpenSSH's own format.
func InspectPrivateKey(text []byte) (public ssh.PublicKey, hasPassphrase bool) {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, false
	}
	defer clear(block.Bytes)

	var header struct {
		Cipher, KDF, KDFOptions string
		Keys                    uint32
		Public                  string
		Private                 []byte `ssh:"rest"`
	}
	body, isOpenSSH := bytes.CutPrefix(block.Bytes, []byte("openssh-key-v1\x00"))
	if !isOpenSSH || ssh.Unmarshal(body, &header) != nil {
		return nil, block.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED")
	}
	public, _ = ParseWireKey([]byte(header.Public)) // public stays nil if the key type is unknown
	return public, header.Cipher != "none"
}
