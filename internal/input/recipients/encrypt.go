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

// Encrypt encrypts a secret into one armored file that each of the given recipients can decrypt. The
// file is an OpenPGP message if all recipients have OpenPGP keys, and otherwise an age file as written
// by [NewWriter].
//
// Encrypt does not check whether a key has expired. If an OpenPGP key has several subkeys, Encrypt uses
// the subkey that expires last; call [Recipient.At] first to select by date.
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

// NewWriter returns a writer that encrypts its input to all given recipients, and writes a single age
// file to w.
//
// The age format does not support OpenPGP keys. Recipients with such keys therefore share an age key
// pair that is generated for this file. The private age key is encrypted to their OpenPGP keys, and
// stored in the file's header; see [FindSealedKey].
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

// unlabeled wraps a recipient to hide its post-quantum label from the age library. age would otherwise
// refuse to encrypt one file to both post-quantum and ordinary keys.
type unlabeled struct{ age.Recipient }

// pgpStanza is the type of the stanza in an age header that carries the OpenPGP-encrypted key. Other
// age programs ignore this stanza.
const pgpStanza = "rolekey-openpgp"

// pgpGroup lets a set of OpenPGP keys act as a single age.Recipient.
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
			// Force version 1 of the encrypted data packet (SEIPD). The library would use version 2 if
			// all keys advertise it, but gpg reads only version 1, even though it imports keys that
			// advertise version 2.
			chosen.PrimarySelfSignature.SEIPDv2 = false
		}
		keys = append(keys, key.withSubkeys(chosen).shorten())
	}

	var out bytes.Buffer
	wrapped, err := armor.Encode(&out, pgpMessage, nil)
	if err != nil {
		return nil, err
	}

	// A zero EncryptionTime disables the library's date checks. The library needs a non-nil Config if
	// it writes version 2 of OpenPGP's encrypted data packet.
	w, err := openpgp.EncryptWithParams(wrapped, keys, nil, &openpgp.EncryptParams{EncryptionTime: new(time.Time), Config: new(packet.Config)})
	if err != nil {
		return nil, err
	}

	_, err = w.Write(plain)
	err = errors.Join(err, w.Close(), wrapped.Close())
	return append(out.Bytes(), '\n'), err
}
