// Package recipients encrypts small secrets to people's age, SSH and OpenPGP public keys. The output
// can be decrypted with the standard tools, age -d or gpg -d.
//
// The package reads no clock, so the same text always gives the same Recipient on every node. [Accept]
// checks a key before it is stored, and [Load] prepares a stored key for use. Users may supply
// arbitrary files, so panics in the underlying libraries are turned into errors.
//
// All functions may be called concurrently.
package recipients

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/usertext"
)

// Kind is the kind of a public key.
type Kind string

// The supported kinds of keys. Secrets for both age and SSH keys are encrypted in age's file format.
const (
	Age     Kind = "age"
	SSH     Kind = "ssh"
	OpenPGP Kind = "openpgp"
)

// Recipient is a public key to which a secret can be encrypted. It is plain data, and holds no parsed
// key objects.
type Recipient struct {
	Kind        Kind
	Fingerprint string    // in the format that age, ssh-keygen or gpg displays
	Text        string    // the key's stored, single-line form, which Parse accepts
	Comment     string    // SSH key comment or OpenPGP user ID; unverified
	Expires     time.Time // zero if the key never expires
}

// MaxText is the maximum size in bytes of an input with public keys. It is large because an OpenPGP key
// may carry many signatures by other people.
const MaxText = 1 << 20

// String returns the fingerprint, and the comment if there is one.
func (r Recipient) String() string {
	if r.Comment == "" {
		return r.Fingerprint
	}
	return fmt.Sprintf("%s (%q)", r.Fingerprint, r.Comment)
}

// Usable returns an error if the key has expired.
func (r Recipient) Usable(now time.Time) error {
	if r.Expires.IsZero() || now.Before(r.Expires) {
		return nil
	}
	return fmt.Errorf("recipient key %s expired on %s", r, r.Expires.UTC().Format(time.DateOnly))
}

var (
	errPrivate = errors.New("this is a private key: give the public one instead, and make a new pair if others may have seen this key")
	errSeveral = errors.New("the text holds several keys: give one")
	errNoKey   = errors.New("this is no public key: want an age key (age1...), " +
		"an ssh-ed25519 or ssh-rsa public key, or an OpenPGP public key (gpg --export --armor NAME)")
)

// Parse parses one stored public key; use [Accept] for new input. The errors of both functions quote
// only text that is part of a public key, because a user might supply a private key by mistake.
func Parse(text string) (Recipient, error) {
	r, err := guard(func() (Recipient, error) { return parse(text) })
	if err != nil {
		return Recipient{}, fmt.Errorf("read recipient key: %w", err)
	}
	return r, nil
}

// Load parses a stored key and prepares it for encryption at the time now (see [Recipient.At]). If the
// key has expired or a trial encryption fails, Load returns the key together with the error.
func Load(text string, now time.Time) (Recipient, error) {
	r, err := Parse(text)
	if err != nil {
		return r, err
	}
	if err := r.Usable(now); err != nil {
		return r, err
	}
	r = r.At(now)
	return r, r.try()
}

// Try checks that a stored key can be parsed and encrypted to. It ignores the key's validity dates.
func Try(text string) error {
	r, err := Parse(text)
	if err != nil {
		return err
	}
	return r.try()
}

// try makes a trial encryption to r, because some keys parse correctly but cannot be encrypted to.
func (r Recipient) try() error {
	if _, err := Encrypt([]Recipient{r}, cluster.NewSecret([]byte("trial"))); err != nil {
		return fmt.Errorf("nothing can be encrypted to the key %s: %w", r, errors.Unwrap(err))
	}
	return nil
}

// guard calls fn, and converts a panic into an error. The error omits the panic's value, which might
// contain parts of a private key.
func guard[T any](fn func() (T, error)) (result T, err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("the key is damaged, or of a kind that is not supported")
		}
	}()
	return fn()
}

func parse(text string) (Recipient, error) {
	if len(text) > MaxText {
		return Recipient{}, fmt.Errorf("it is larger than %d bytes", MaxText)
	}
	if isBinaryPGP(text) {
		return parsePGP([]byte(text))
	}

	decoded, err := usertext.Decode([]byte(text))
	if err != nil {
		return Recipient{}, err
	}

	// Keys copied from web pages may contain non-breaking spaces.
	text = strings.ReplaceAll(string(usertext.Trim(decoded)), "\u00a0", " ")
	upper := strings.ToUpper(text)
	switch {
	case strings.Contains(upper, "AGE-SECRET-KEY"), strings.Contains(upper, "PRIVATE KEY"), strings.Contains(upper, "PUTTY-USER-KEY-FILE"):
		return Recipient{}, errPrivate
	case strings.Contains(text, pgpHeader):
		return parseArmored(text)
	}

	if word := usertext.Word([]byte(text)); isKeyWord(word) {
		return parseWord(word)
	}
	return parseSSH(text)
}

// isKeyWord reports whether word begins like an age public key, or like an OpenPGP key in the
// single-line "openpgp:" form.
func isKeyWord(word string) bool {
	return strings.HasPrefix(word, pgpPrefix) || strings.HasPrefix(strings.ToLower(word), agePrefix)
}

func parseWord(word string) (Recipient, error) {
	if strings.HasPrefix(word, pgpPrefix) {
		return parseLine(word)
	}
	return parseAge(word)
}

// ListFingerprints returns the fingerprint of each key in texts, or nil if any of them cannot be
// parsed.
func ListFingerprints(texts ...string) (list []string) {
	for _, text := range texts {
		r, err := Parse(text)
		if err != nil {
			return nil
		}
		list = append(list, r.Fingerprint)
	}
	return list
}
