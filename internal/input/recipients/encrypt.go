package recipients

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"filippo.io/age"
	agearmor "filippo.io/age/armor"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"

	"rolekey/cluster"
)

// pgpMessage is the type of an armored OpenPGP message.
const pgpMessage = "PGP MESSAGE"

// Encrypt encrypts a secret to all recipients, into one armored file that each of them can
// decrypt: an OpenPGP message if all have OpenPGP keys, and otherwise a file as [NewWriter]
// makes it. It does not check whether a key has expired. Of several subkeys it takes the one
// that ends last; see [Recipient.At].
func Encrypt(to []Recipient, plain cluster.Secret) ([]byte, error) {
	seal := encryptAge
	if len(to) > 0 && !slices.ContainsFunc(to, func(r Recipient) bool { return r.Kind != OpenPGP }) {
		seal = encryptPGP
	}
	file, err := guard(func() ([]byte, error) { return seal(to, plain.Reveal()) })
	if err != nil {
		return nil, fmt.Errorf("encrypt: %w", err)
	}
	return file, nil
}

func encryptAge(to []Recipient, plain []byte) ([]byte, error) {
	var out bytes.Buffer
	wrapped := agearmor.NewWriter(&out)
	w, err := NewWriter(wrapped, to)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(plain)
	err = errors.Join(err, w.Close(), wrapped.Close())
	return out.Bytes(), err
}

// NewWriter encrypts what is written to all keys, as one file of age. OpenPGP keys share an age
// key that is made for this file. Its private half is in the header, encrypted to them; see
// [FindSealedKey].
func NewWriter(w io.Writer, to []Recipient) (io.WriteCloser, error) {
	if len(to) == 0 {
		return nil, errors.New("no recipient")
	}
	var keys []age.Recipient
	var pgp pgpGroup
	for _, r := range to {
		if r.Kind == OpenPGP {
			pgp = append(pgp, r)
			continue
		}
		key, err := r.parseAgeKey()
		if err != nil {
			return nil, fmt.Errorf("%s key %s: %w", r.Kind, r, err)
		}
		keys = append(keys, unlabeled{key})
	}
	if len(pgp) > 0 {
		keys = append(keys, pgp)
	}
	return guard(func() (io.WriteCloser, error) { return age.Encrypt(w, keys...) })
}

// unlabeled hides from age that a key is safe against quantum computers. Otherwise age would
// refuse to encrypt one file to such a key and to an ordinary one.
type unlabeled struct{ age.Recipient }

// pgpStanza is the type of the part of age's header that has the OpenPGP message. Programs
// that do not know it ignore it.
const pgpStanza = "rolekey-openpgp"

// pgpGroup is a recipient of age that stands for OpenPGP keys.
type pgpGroup []Recipient

// Wrap implements age.Recipient.
func (to pgpGroup) Wrap(fileKey []byte) ([]*age.Stanza, error) {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		return nil, err
	}
	message, err := encryptPGP(to, []byte(id.String()+"\n"))
	if err != nil {
		return nil, err
	}
	stanzas, err := id.Recipient().Wrap(fileKey)
	return append(stanzas, &age.Stanza{Type: pgpStanza, Body: message}), err
}

func encryptPGP(to []Recipient, plain []byte) ([]byte, error) {
	var keys []*openpgp.Entity
	for _, r := range to {
		key, err := readLine(r.Text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", r, err)
		}

		chosen := findLongest(key.subkeys)
		if key.entity.PrimaryKey.Version < 6 {
			// gpg imports such a key whatever it announces, but reads only version 1 of
			// encrypted data. The library takes version 2 if all keys announce it.
			chosen.PrimarySelfSignature.SEIPDv2 = false
		}
		keys = append(keys, key.withSubkeys(chosen).shorten())
	}

	var out bytes.Buffer
	wrapped, err := armor.Encode(&out, pgpMessage, nil)
	if err != nil {
		return nil, err
	}

	// The zero time turns off the checks of dates. Version 2 needs a Config that is not nil.
	w, err := openpgp.EncryptWithParams(wrapped, keys, nil, &openpgp.EncryptParams{EncryptionTime: new(time.Time), Config: new(packet.Config)})
	if err != nil {
		return nil, err
	}

	_, err = w.Write(plain)
	err = errors.Join(err, w.Close(), wrapped.Close())
	return append(out.Bytes(), '\n'), err
}
