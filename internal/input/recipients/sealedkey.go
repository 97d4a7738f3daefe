package recipients

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"filippo.io/age"
	"filippo.io/age/armor"
)

// ErrNoSealedKey says that a file of age is not encrypted to an OpenPGP key.
var ErrNoSealedKey = errors.New("it is not encrypted to an OpenPGP key")

// SealedKey is an identity that opens files of [NewWriter] for people with OpenPGP keys. The
// function decrypts the OpenPGP message in the header, which holds an age identity.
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

// FindSealedKey returns the OpenPGP message in the header of a file of age, which may be armored.
func FindSealedKey(file io.Reader) (message []byte, err error) {
	in := bufio.NewReader(file)
	file = in
	if isArmored(in) {
		file = armor.NewReader(in)
	}
	_, err = age.Decrypt(file, SealedKey(func(found []byte) ([]byte, error) {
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

func isArmored(in *bufio.Reader) bool {
	start, _ := in.Peek(len(armor.Header)) // the next read has the error again
	return string(start) == armor.Header
}
