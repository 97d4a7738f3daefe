// Package recipients encrypts small secrets to the public keys that people have: age, ssh
// and OpenPGP. What it encrypts, the usual programs decrypt: age -d or gpg -d.
//
// It reads no clock. So the same text always gives the same Recipient, on every node. [Accept]
// checks a key before it is stored, and [Load] prepares a stored one for use. A panic of a
// library becomes an error, because people give any file.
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

// The kinds. Files for age and ssh keys are in age's format.
const (
	Age     Kind = "age"
	SSH     Kind = "ssh"
	OpenPGP Kind = "openpgp"
)

// Recipient is a public key that a secret can be encrypted to. It holds only plain values.
type Recipient struct {
	Kind        Kind
	Fingerprint string    // as the program of its kind shows it
	Text        string    // the key in one line; Parse reads it again
	Comment     string    // what the key says about its owner; nobody has checked that
	Expires     time.Time // zero: never
}

// MaxText limits a text with public keys, in bytes. An OpenPGP key may have many signatures of other people.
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

// Parse reads one public key that is stored; new input goes through [Accept]. The errors of both
// quote the text only where it is part of a public key, because somebody may give a private one.
func Parse(text string) (Recipient, error) {
	r, err := guard(func() (Recipient, error) { return parse(text) })
	if err != nil {
		return Recipient{}, fmt.Errorf("read recipient key: %w", err)
	}
	return r, nil
}

// Load reads a stored key, and returns it as it is used at this time. With the error that it has
// expired or that a trial encryption fails, it still returns the key.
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

// Try returns why nothing can be encrypted to a stored key, or nil. Its dates do not matter.
func Try(text string) error {
	r, err := Parse(text)
	if err != nil {
		return err
	}
	return r.try()
}

// try encrypts to the key once. Some keys can be parsed and still be of no use.
func (r Recipient) try() error {
	if _, err := Encrypt([]Recipient{r}, cluster.NewSecret([]byte("trial"))); err != nil {
		return fmt.Errorf("nothing can be encrypted to the key %s: %w", r, errors.Unwrap(err))
	}
	return nil
}

// guard returns the result of fn, or an error if it panics. The error does not have the value of
// the panic, which might contain parts of a private key.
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
	text = strings.ReplaceAll(string(usertext.Trim(decoded)), "\u00a0", " ") // from web pages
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

// isKeyWord reports whether a word is meant as an age key, or as an OpenPGP key in one line.
func isKeyWord(word string) bool {
	return strings.HasPrefix(word, pgpPrefix) || strings.HasPrefix(strings.ToLower(word), agePrefix)
}

func parseWord(word string) (Recipient, error) {
	if strings.HasPrefix(word, pgpPrefix) {
		return parseLine(word)
	}
	return parseAge(word)
}

// ListFingerprints returns the fingerprints of keys, or nil if one cannot be read.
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
