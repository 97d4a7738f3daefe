package pki

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"
	"filippo.io/age/armor"

	"rolekey/internal/input/recipients"
)

// EncryptTo encrypts what is written to age, ssh or OpenPGP public keys. Close completes the
// message; without it, DecryptWith reports that the message is cut off.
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

// DecryptWith decrypts what EncryptTo wrote, also in its armored form. If the
// message was changed or cut off, reading fails, at the latest at the end.
func DecryptWith(r io.Reader, ids []age.Identity) (io.Reader, error) {
	if len(ids) == 0 {
		return nil, errors.New("decrypt: give an age identity or an ssh private key")
	}
	in := bufio.NewReader(r)
	start, err := in.Peek(len(armor.Header))
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("decrypt: %w", err)
	}
	var message io.Reader = in
	if string(start) == armor.Header {
		message = armor.NewReader(in)
	}
	plain, err := age.Decrypt(message, ids...)
	if err != nil {
		return nil, fmt.Errorf("decrypt: %w", err)
	}
	return plain, nil
}
