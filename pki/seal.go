package pki

import (
	"errors"
	"fmt"
	"io"

	"filippo.io/age"

	"rolekey/internal/input/recipients"
)

// EncryptTo returns a writer that encrypts its input to the given age, SSH or OpenPGP public keys and
// writes the result to w. The caller must close the writer, or DecryptWith will report a truncated
// message.
func EncryptTo(w io.Writer, to []string) (io.WriteCloser, error) {
	parsed, err := parseRecipients(to)
	if err != nil {
		return nil, err
	}
	out, err := recipients.NewWriter(w, parsed)
	if err != nil {
		return nil, fmt.Errorf("encrypt: %w", err)
	}
	return out, nil
}

// DecryptWith returns a reader that decrypts the output of EncryptTo, in binary or ASCII-armored form,
// with one of ids. If the message was modified or truncated, a read fails, possibly only the last one.
func DecryptWith(r io.Reader, ids []age.Identity) (io.Reader, error) {
	if len(ids) == 0 {
		return nil, errors.New("decrypt: give an age identity or an ssh private key")
	}

	plain, err := age.Decrypt(recipients.RemoveArmor(r), ids...)
	if err != nil {
		return nil, fmt.Errorf("decrypt: %w", err)
	}
	return plain, nil
}
