package recipients

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/ProtonMail/go-crypto/openpgp/armor"
	pgperrors "github.com/ProtonMail/go-crypto/openpgp/errors"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"
)

const (
	pgpHeader = "-----BEGIN PGP "
	pgpPrefix = "openpgp:" // begins Recipient.Text for an OpenPGP key; the packets follow in base64

	// seipd2Suffix is appended to Recipient.Text if the key advertises version 2 of the encrypted data
	// packet (SEIPD). Stored keys have this suffix, and keys are compared by their text, so it must stay.
	seipd2Suffix = ":seipd2"
)

// isBinaryPGP reports whether text looks like the output of gpg --export without --armor: it begins
// with the tag of a public or private key packet, and is not valid UTF-8.
func isBinaryPGP(text string) bool {
	return text != "" && strings.IndexByte("\x94\x95\x96\x98\x99\x9a\xc5\xc6", text[0]) >= 0 && !utf8.ValidString(text)
}

func parseArmored(text string) (Recipient, error) {
	if strings.Count(text, pgpHeader) > 1 {
		return Recipient{}, errSeveral
	}
	packets, err := decodeArmor(text)
	if err != nil {
		return Recipient{}, err
	}
	return parsePGP(packets)
}

// decodeArmor returns the OpenPGP packets in the first armored block of text. The block must be a
// public key.
func decodeArmor(text string) ([]byte, error) {
	block, err := armor.Decode(strings.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("the OpenPGP key is damaged or not complete: %w", err)
	}
	if block.Type != openpgp.PublicKeyType {
		return nil, fmt.Errorf("this is a %.40q and not a public key", block.Type)
	}
	packets, err := io.ReadAll(block.Body)
	if err != nil {
		return nil, fmt.Errorf("the OpenPGP key is damaged or not complete: %w", err)
	}
	return packets, nil
}

func parseLine(word string) (Recipient, error) {
	key, err := readLine(word)
	if err != nil {
		return Recipient{}, err
	}
	return key.makeRecipient()
}

// readLine parses an OpenPGP key in the single-line form that is stored in Recipient.Text.
func readLine(word string) (pgpKey, error) {
	// Decode without padding, because usertext.Word strips any "=" characters from the input.
	packets, err := base64.RawStdEncoding.DecodeString(strings.TrimSuffix(strings.TrimPrefix(word, pgpPrefix), seipd2Suffix))
	if err != nil {
		return pgpKey{}, errors.New("the OpenPGP key is damaged or not complete")
	}
	return readPGP(packets)
}

func parsePGP(packets []byte) (Recipient, error) {
	key, err := readPGP(packets)
	if err != nil {
		return Recipient{}, err
	}
	return key.makeRecipient()
}

// pgpKey is a parsed OpenPGP public key, together with the user ID and the subkeys that are used to
// encrypt to it.
type pgpKey struct {
	entity  *openpgp.Entity
	name    *openpgp.Identity // the key's preferred user ID; may be nil
	subkeys []subkey          // keys that can encrypt, most preferred first; never empty
}

// readPGP parses packets, which must contain exactly one OpenPGP public key.
func readPGP(packets []byte) (pgpKey, error) {
	in := packet.NewReader(bytes.NewReader(packets))
	e, err := readEntity(in)
	if err != nil {
		return pgpKey{}, err
	}
	if _, err := in.Next(); !errors.Is(err, io.EOF) {
		return pgpKey{}, errSeveral
	}
	return checkEntity(e)
}

// readEntity reads the next public key.
func readEntity(in *packet.Reader) (*openpgp.Entity, error) {
	e, err := openpgp.ReadEntity(in)
	if err != nil {
		return nil, fmt.Errorf("the OpenPGP key is damaged or not supported: %w", err)
	}
	if e.PrivateKey != nil {
		return nil, errPrivate
	}
	return e, nil
}

// checkEntity converts e into a pgpKey. It returns an error if the key is revoked or cannot be used for
// encryption.
func checkEntity(e *openpgp.Entity) (pgpKey, error) {
	name := fmt.Sprintf("OpenPGP key %X", e.PrimaryKey.Fingerprint)
	for _, r := range e.Revocations {
		if at := r.Packet.CreationTime; e.Revoked(at) {
			return pgpKey{}, fmt.Errorf("%s was revoked on %s", name, at.UTC().Format(time.DateOnly))
		}
	}
	id := keepPreferredUserID(e)
	if _, err := e.EncryptionKeyWithError(time.Time{}, nil); err != nil {
		return pgpKey{}, fmt.Errorf("nothing can be encrypted to the %s: %w", name, reason(err))
	}
	return pgpKey{e, id, listSubkeys(e)}, nil
}

// makeRecipient converts k into a Recipient, whose Text holds a minimal copy of the key on a single
// line.
func (k pgpKey) makeRecipient() (Recipient, error) {
	r := Recipient{Kind: OpenPGP, Fingerprint: fmt.Sprintf("%X", k.entity.PrimaryKey.Fingerprint), Text: pgpPrefix}
	var b bytes.Buffer
	if err := k.shorten().Serialize(&b); err != nil {
		return Recipient{}, fmt.Errorf("OpenPGP key %s: %w", r.Fingerprint, err)
	}
	r.Text += base64.RawStdEncoding.EncodeToString(b.Bytes())
	if k.subkeys[0].PrimarySelfSignature.SEIPDv2 {
		r.Text += seipd2Suffix
	}

	r.Expires = findLongest(k.subkeys).end
	if k.name != nil {
		r.Comment = k.name.Name
	}
	return r, nil
}

// keepPreferredUserID removes all user IDs from e except one, which it returns. It prefers a primary user ID, and
// then the most recently signed. This keeps results deterministic, since the library would pick among
// equally ranked IDs at random.
func keepPreferredUserID(e *openpgp.Entity) (best *openpgp.Identity) {
	var of *packet.Signature
	for _, name := range slices.Sorted(maps.Keys(e.Identities)) {
		id := e.Identities[name]
		sig, err := id.Verify(time.Time{}, nil)
		if err == nil && (best == nil || (isPrimary(sig) && !isPrimary(of)) || (isPrimary(sig) == isPrimary(of) && sig.CreationTime.After(of.CreationTime))) {
			best, of = id, sig
		}
	}
	if best != nil {
		e.Identities = map[string]*openpgp.Identity{best.Name: best}
	}
	return best
}

func isPrimary(sig *packet.Signature) bool { return sig.IsPrimaryId != nil && *sig.IsPrimaryId }

// reason extracts the underlying cause from the library's error about selecting an encryption key,
// dropping the key IDs in its message. Other errors are returned unchanged.
func reason(err error) error {
	var failed pgperrors.ErrEncryptionKeySelection
	if p := (*pgperrors.ErrEncryptionKeySelection)(nil); errors.As(err, &p) {
		failed = *p
	} else if !errors.As(err, &failed) {
		return err
	}
	return cmp.Or(failed.PrimaryKeyErr, failed.EncSelectionErr)
}

// shorten returns a copy of the key with only what is needed to encrypt to it: one user ID, the
// encryption subkeys, and their newest signatures.
func (k pgpKey) shorten() *openpgp.Entity {
	only := func(sig *packet.Signature) []*packet.VerifiableSignature {
		return []*packet.VerifiableSignature{packet.NewVerifiableSig(sig)}
	}

	short := &openpgp.Entity{PrimaryKey: k.entity.PrimaryKey, Identities: map[string]*openpgp.Identity{}}
	if direct, err := k.entity.LatestValidDirectSignature(time.Time{}, nil); err == nil {
		short.DirectSignatures = only(direct)
	}
	if id := k.name; id != nil {
		if sig, err := id.Verify(time.Time{}, nil); err == nil {
			short.Identities[id.Name] = &openpgp.Identity{Primary: short, Name: id.Name, UserId: id.UserId, SelfCertifications: only(sig)}
		}
	}

	for _, s := range k.subkeys {
		if !s.IsPrimary() {
			short.Subkeys = append(short.Subkeys, openpgp.Subkey{Primary: short, PublicKey: s.PublicKey, Bindings: only(s.SelfSignature)})
		}
	}
	return short
}
