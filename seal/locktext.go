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

// The reasons why ParseLockKey refuses a text.
var (
	ErrLockTypo    = errors.New("this is not a complete lock key: a character is wrong, missing or too many")
	ErrLockForeign = errors.New("this lock key is for another node")
	// ErrLockShort comes with ErrLockTypo if the text may be the beginning of a lock key.
	ErrLockShort = errors.New("it is too short")
)

// A lock key as text is the title, the beginning of the node's UUID, and key and
// checksum in groups of letters and digits. The alphabet has no i, l, o and u.
const (
	lockTitle    = "rklock1"
	lockAlphabet = "0123456789abcdefghjkmnpqrstvwxyz"
	lockNode     = 4 // bytes of the node's UUID
	lockSum      = 3 // bytes of the checksum; key and checksum fill the groups
	lockGroup    = 4
)

var lockBase32 = base32.NewEncoding(lockAlphabet).WithPadding(base32.NoPadding)

// Text returns the key as one line, without a line end, that a person can paste or
// type. It begins with the node that it is for. ParseLockKey reads it.
func (k LockKey) Text(ctx Context) cluster.Secret {
	node := ctx.Node[:lockNode]
	body := lockBase32.EncodeToString(append(bytes.Clone(k.secret.Reveal()), lockChecksum(node, k.secret.Reveal())...))
	line := fmt.Appendf(nil, "%s-%x", lockTitle, node)
	for ; body != ""; body = body[min(lockGroup, len(body)):] {
		line = append(append(line, '-'), body[:min(lockGroup, len(body))]...)
	}
	return cluster.NewSecret(line)
}

// ParseLockKey reads the text of a lock key, also with blanks, line breaks, quotes and
// upper case letters. The error is ErrLockTypo or ErrLockForeign.
func ParseLockKey(text []byte, ctx Context) (LockKey, error) {
	if decoded, err := usertext.Decode(text); err == nil {
		text = decoded
	}
	body, ok := strings.CutPrefix(lockLetters(usertext.Word(text)), lockLetters(lockTitle))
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

// describeOther says what a text is that people mistake for a lock key. It quotes none of it.
func describeOther(text []byte) string {
	switch upper := bytes.ToUpper(text); {
	case bytes.Contains(upper, []byte("AGE-SECRET-KEY-")), bytes.Contains(upper, []byte("PRIVATE KEY")):
		return "it is a private key, which decrypts the lock key: gnt-cluster unlock NODE --identity FILE"
	case bytes.Contains(upper, []byte("-----BEGIN ")):
		return "it is still encrypted: decrypt it with age -d or gpg -d"
	}
	return fmt.Sprintf("a lock key begins with %q", lockTitle)
}

// checkLockLetters checks the alphabet and the length of what follows the title.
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

// lockLetters removes hyphens of all kinds, and replaces letters that look like digits.
func lockLetters(s string) string {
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
