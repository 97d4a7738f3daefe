package recipients

import (
	"bytes"
	"errors"
	"io"

	"filippo.io/age"
)

// ErrNoSealedKey is returned if an age file has no OpenPGP recipients.
var ErrNoSealedKey = errors.New("it is not encrypted to an OpenPGP key")

// SealedKey is an age.Identity with which the owner of an OpenPGP key can decrypt a file written by
// [NewWriter]. The function is given the OpenPGP message from the file's header, and must return its
// plaintext, which is an age private key.
type SealedKey func(message []byte) ([]byte, error)

// Unwrap implements age.Identity.
func (decrypt SealedKey) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	for _, s := range stanzas {
		if s.Type != pgpStanza {
			continue
		}

		text, err := decrypt(s.Body)
		if err != nil {
			return nil, err
		}
		defer clear(text)

		ids, err := parseAgeIdentities(text)
		if err != nil {
			return nil, errors.New("the OpenPGP message in its header holds no identity")
		}
		return ids[0].Unwrap(stanzas)
	}
	return nil, age.ErrIncorrectIdentity
}

// FindSealedKey returns the OpenPGP message that [NewWriter] stored in the header of an age file. The
// file may be binary or armored.
func FindSealedKey(file io.Reader) (message []byte, err error) {
	_, err = age.Decrypt(RemoveArmor(file), SealedKey(func(found []byte) ([]byte, error) {
		message = bytes.Clone(found)
		return nil, age.ErrIncorrectIdentity
	}))
	switch {
	case message != nil:
		return message, nil
	case errors.Is(err, age.ErrIncorrectIdentity):
		return nil, ErrNoSealedKey
	}
	return nil, err
}
