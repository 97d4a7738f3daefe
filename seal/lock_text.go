package seal

import (
	"bytes"
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"rolekey/cluster"
	"rolekey/internal/input/usertext"
)

// Errors returned by ParseLockKey.
var (
	ErrLockTypo    = errors.New("this is not a complete lock key: a character is wrong, missing or too many")
	ErrLockForeign = errors.New("this lock key is for another node")
	// ErrLockShort is wrapped in addition to ErrLockTypo if the text could be the beginning of a lock
	// key but is too short.
	ErrLockShort = errors.New("it is too short")
)

// The text form of a LockKey begins with lockTitle and the first bytes of the node's UUID in hex. The
// key and a checksum follow, in hyphen-separated groups of base32 characters. The alphabet omits i, l,
// o and u.
const (
	lockTitle    = "rklock1"
	lockAlphabet = "0123456789abcdefghjkmnpqrstvwxyz"
	lockNode     = 4 // number of leading bytes of the node's UUID to include
	lockSum      = 3 // checksum size in bytes, chosen so that the last group of characters is full
	lockGroup    = 4
)

var lockBase32 = base32.NewEncoding(lockAlphabet).WithPadding(base32.NoPadding)

// Text returns the key as a single line, without a newline, that a person can paste or type. A prefix
// identifies the node that the key belongs to. ParseLockKey parses this form.
func (k LockKey) Text(ctx Context) cluster.Secret {
	node := ctx.Node[:lockNode]
	body := lockBase32.EncodeToString(append(bytes.Clone(k.secret.Reveal()), lockChecksum(node, k.secret.Reveal())...))
	line := fmt.Appendf(nil, "%s-%x", lockTitle, node)
	for ; body != ""; body = body[min(lockGroup, len(body)):] {
		line = append(append(line, '-'), body[:min(lockGroup, len(body))]...)
	}
	return cluster.NewSecret(line)
}

// ParseLockKey parses the output of LockKey.Text, tolerating spaces, line breaks, quotes and upper
// case. The error wraps ErrLockTypo if the text is malformed, or ErrLockForeign if the key is for a
// node other than ctx.Node.
func ParseLockKey(text []byte, ctx Context) (LockKey, error) {
	if decoded, err := usertext.Decode(text); err == nil {
		text = decoded
	}

	body, ok := strings.CutPrefix(normalizeLockText(usertext.Word(text)), normalizeLockText(lockTitle))
	if !ok {
		return LockKey{}, fmt.Errorf("%w; %s", ErrLockTypo, describeOther(text))
	}
	if err := checkLockLetters(body); err != nil {
		return LockKey{}, fmt.Errorf("%w; %w", ErrLockTypo, err)
	}

	node, err := hex.DecodeString(body[:2*lockNode])
	if err != nil {
		return LockKey{}, ErrLockTypo
	}
	b, err := lockBase32.DecodeString(body[2*lockNode:])
	if err != nil || !bytes.Equal(b[keySize:], lockChecksum(node, b[:keySize])) {
		return LockKey{}, fmt.Errorf("%w; the length is right, but the checksum is not", ErrLockTypo)
	}

	if !bytes.Equal(node, ctx.Node[:lockNode]) {
		return LockKey{}, fmt.Errorf("%w: the UUID of that node begins with %x, and that of this node with %x", ErrLockForeign, node, ctx.Node[:lockNode])
	}
	return LockKey{cluster.NewSecret(b[:keySize])}, nil
}

// describeOther returns a hint for a user who entered something other than a lock key, such as a
// private key or a file that is still encrypted. The hint never quotes the input.
func describeOther(text []byte) string {
	switch upper := bytes.ToUpper(text); {
	case bytes.Contains(upper, []byte("AGE-SECRET-KEY-")), bytes.Contains(upper, []byte("PRIVATE KEY")):
		return "it is a private key, which decrypts the lock key; unlock the node with it " +
			"if you know that it is not stolen: gnt-cluster unlock NODE --identity FILE"
	case bytes.Contains(upper, []byte("-----BEGIN ")):
		return "it is still encrypted: decrypt it with age -d or gpg -d"
	}
	return fmt.Sprintf("a lock key begins with %q", lockTitle)
}

// checkLockLetters checks the characters and length of body, the part of a lock key's text after the
// "rklock1" prefix.
func checkLockLetters(body string) error {
	want := 2*lockNode + lockBase32.EncodedLen(keySize+lockSum)
	switch at := strings.IndexFunc(body, func(r rune) bool { return !strings.ContainsRune(lockAlphabet, r) }); {
	case at >= 0:
		return fmt.Errorf("character %d after %q, not counting hyphens, occurs in no lock key", at+1, lockTitle)
	case len(body) < want:
		return fmt.Errorf("%w by %d character(s)", ErrLockShort, want-len(body))
	case len(body) > want:
		return fmt.Errorf("it is too long by %d character(s)", len(body)-want)
	}
	return nil
}

func lockChecksum(node, key []byte) []byte {
	h := sha256.New()
	h.Write([]byte(lockTitle))
	h.Write(node)
	h.Write(key)
	return h.Sum(nil)[:lockSum]
}

// normalizeLockText normalizes a lock key that a person typed. It converts to lower case, removes all kinds
// of dashes, and maps o to 0 and both i and l to 1.
func normalizeLockText(s string) string {
	return strings.Map(func(r rune) rune {
		r = unicode.ToLower(r)
		switch {
		case unicode.Is(unicode.Pd, r):
			return -1
		case r == 'o':
			return '0'
		case r == 'i', r == 'l':
			return '1'
		}
		return r
	}, s)
}
