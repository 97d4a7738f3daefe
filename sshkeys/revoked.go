package sshkeys

import (
	"bytes"
	"crypto/sha1"
	"crypto/sha256"
	"os"
	"strings"

	"golang.org/x/crypto/cryptobyte"

	"rolekey/cluster"
	"rolekey/internal/sshparse"
)

// readRevoked reads the file that RevokedKeys names. It is a list of public keys,
// one on each line, or a key revocation list (PROTOCOL.krl of OpenSSH).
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
			if key, _, _, err := sshparse.ParseLine(l); err == nil {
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

// Sections of a key revocation list that concern plain keys. Each has keys, or
// hashes of them.
const (
	krlMagic  = "SSHKRL\n\x00"
	krlHeader = 4 + 8 + 8 + 8 // format, version, time, flags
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

// readString reads a string in the format of SSH: its length comes first.
func readString(s, out *cryptobyte.String) bool {
	var n uint32
	var b []byte
	ok := s.ReadUint32(&n) && uint64(n) <= uint64(len(*s)) && s.ReadBytes(&b, int(n))
	*out = b
	return ok
}
