package recipients

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"

	"rolekey/internal/input/usertext"
)

// ErrOtherIdentity is returned if a file is not encrypted to any of the given private keys
// (identities).
var ErrOtherIdentity = errors.New("it is encrypted to another key than this identity")

const (
	ageHeader = "age-encryption.org/"
	maxSealed = 1 << 20
)

// IsAge reports whether a file is encrypted with age.
func IsAge(file []byte) bool {
	return bytes.HasPrefix(file, []byte(ageHeader)) || containsText(file, armor.Header)
}

// IsPGPMessage reports whether a file is an armored OpenPGP message.
func IsPGPMessage(file []byte) bool { return containsText(file, "-----BEGIN "+pgpMessage) }

// IsWhole reports whether the ASCII armor of a file made by Encrypt is complete, which detects
// truncation. It does not decrypt the file, so it cannot tell whether the content is intact.
func IsWhole(file []byte) bool {
	if IsPGPMessage(file) {
		return containsText(file, "-----END "+pgpMessage+"-----")
	}

	size, err := io.Copy(io.Discard, armor.NewReader(bytes.NewReader(file)))
	return err == nil && size > 0
}

// containsText reports whether file contains mark, after decoding it from any supported text encoding.
func containsText(file []byte, mark string) bool {
	text, _ := usertext.Decode(file) // a file that is not text is treated as empty
	defer clear(text)
	return bytes.Contains(text, []byte(mark))
}

// Open decrypts an age-encrypted file with one of the given identities (private keys). The file may be
// binary or armored, and must not exceed maxSealed bytes. If it is for another key, the error is
// ErrOtherIdentity.
func Open(sealed []byte, ids ...age.Identity) ([]byte, error) {
	if len(sealed) > maxSealed {
		return nil, fmt.Errorf("it is larger than %d bytes", maxSealed)
	}

	var in io.Reader = bytes.NewReader(sealed)
	if !bytes.HasPrefix(sealed, []byte(ageHeader)) {
		text, err := usertext.Decode(sealed)
		if err != nil {
			return nil, err
		}

		text = usertext.Trim(text)
		switch {
		case bytes.Contains(text, []byte(pgpHeader)):
			return nil, errors.New("it is encrypted to an OpenPGP key: decrypt it with gpg -d")
		case !bytes.Contains(text, []byte(armor.Header)):
			return nil, errors.New("this is no file that was encrypted with age")
		}
		in = armor.NewReader(bytes.NewReader(text))
	}

	plain, err := age.Decrypt(in, ids...)
	if other := (*age.NoIdentityMatchError)(nil); errors.As(err, &other) {
		return nil, fmt.Errorf("%w (it is for: %s)", ErrOtherIdentity, strings.Join(other.StanzaTypes, ", "))
	}
	if err != nil {
		return nil, err
	}
	return io.ReadAll(plain)
}
