package recipients

import (
	"bytes"
	"errors"
	"io"

	"filippo.io/age"
)

// ErrNoSealedKey says that a file of age is not encrypted to an OpenPGP key.
var ErrNoSealedKey = errors.New("it is not encrypted to an OpenPGP key")

// FindSealedKey returns the OpenPGP message in the header of a file that [NewWriter] made. The
// message holds the age identity that opens the file.
func FindSealedKey(file io.Reader) ([]byte, error) {
	var f finder
	_, err := age.Decrypt(file, &f)
	switch {
	case f.message != nil:
		return f.message, nil
	case errors.Is(err, age.ErrIncorrectIdentity):
		return nil, ErrNoSealedKey
	}
	return nil, err
}

// finder looks for the OpenPGP message in a header, and opens nothing.
type finder struct{ message []byte }

// Unwrap implements age.Identity.
func (f *finder) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	for _, s := range stanzas {
		if s.Type == pgpStanza {
			f.message = bytes.Clone(s.Body)
		}
	}
	return nil, age.ErrIncorrectIdentity
}
