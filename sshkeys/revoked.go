package sshkeys

import (
	"bytes"
	"crypto/sha1"
	"crypto/sha256"
	"os"
	"strings"

	"golang.org/x/crypto/cryptobyte"

	"rolekey/cluster"
	"rolekey/internal/input/pubkeys"
)

// readRevoked loads sshd's RevokedKeys file and returns a function that reports whether a key is
// revoked. The file is either a list of public keys, one per line, or a key revocation list (OpenSSH's
// PROTOCOL.krl).
func readRevoked(path string) (func(cluster.SSHKey) bool, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	set := map[string]bool{}
	if list, ok := bytes.CutPrefix(text, []byte(krlMagic)); ok {
		if !readKRL(cryptobyte.String(list), set) {
			return nil, errDamaged
		}
	} else {
		for l := range strings.Lines(string(text)) {
			if key, _, _, err := pubkeys.ParseAuthorizedKey(l); err == nil {
				set[string(key.Marshal())] = true
			}
		}
	}

	return func(k cluster.SSHKey) bool {
		old := sha1.Sum(k.Blob)
		hash := sha256.Sum256(k.Blob)
		return set[string(k.Blob)] || set[string(old[:])] || set[string(hash[:])]
	}, nil
}

// Constants of OpenSSH's key revocation list (KRL) format. The last three are the types of the sections
// that revoke plain keys, either by value or by hash.
const (
	krlMagic  = "SSHKRL\n\x00"
	krlHeader = 4 + 8 + 8 + 8 // bytes for format version, list version, date and flags
	krlKeys   = 2
	krlSHA1   = 3
	krlSHA256 = 5
)

func readKRL(s cryptobyte.String, into map[string]bool) bool {
	var reserved, comment cryptobyte.String
	if !s.Skip(krlHeader) || !readString(&s, &reserved) || !readString(&s, &comment) {
		return false
	}

	for !s.Empty() {
		var kind uint8
		var body, item cryptobyte.String
		if !s.ReadUint8(&kind) || !readString(&s, &body) {
			return false
		}

		for (kind == krlKeys || kind == krlSHA1 || kind == krlSHA256) && !body.Empty() {
			if !readString(&body, &item) {
				return false
			}
			into[string(item)] = true
		}
	}
	return true
}

// readString reads a length-prefixed string in SSH wire format from s, and stores the string in *out.
// It reports whether the read succeeded.
func readString(s, out *cryptobyte.String) bool {
	var n uint32
	var b []byte
	ok := s.ReadUint32(&n) && uint64(n) <= uint64(len(*s)) && s.ReadBytes(&b, int(n))
	*out = b
	return ok
}
