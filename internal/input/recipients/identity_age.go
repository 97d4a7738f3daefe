package recipients

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"filippo.io/age"

	"rolekey/internal/input/usertext"
)

// The syntax of an age identity (private key): classicPrefix or hybridPrefix, followed by secretLength
// characters from secretLetters.
const (
	secretPrefix   = "AGE-SECRET-KEY-"
	classicPrefix  = secretPrefix + "1"
	hybridPrefix   = secretPrefix + "PQ-1"
	secretLength   = 58
	secretLetters  = "023456789ACDEFGHJKLMNPQRSTUVWXYZ"
	pluginIdentity = "AGE-PLUGIN-"
)

var errNoIdentity = errors.New("the file holds neither age identities nor an ssh private key")

// typedKey is an age identity as the user entered it, normalized to upper case and without spaces. It
// may still contain typos.
type typedKey struct {
	text        string
	first, last int // numbers of the first and last input line of the key
}

// parseAgeIdentities parses an identity file as written by age-keygen. It also accepts keys that were
// typed in from a printout: in lower case, with spaces, or split across lines.
func parseAgeIdentities(text []byte) (ids []age.Identity, err error) {
	keys, err := splitKeys(text)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		id, err := key.parse()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", key.nameLines(), err)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// splitKeys splits text into age identities, joining keys that span several lines. It returns an error
// if there are none.
func splitKeys(text []byte) (keys []typedKey, err error) {
	for n, line := range usertext.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		word := strings.Map(normalizeTyped, usertext.Word([]byte(line)))
		last := len(keys) - 1
		switch {
		case word == "":
		case strings.HasPrefix(word, pluginIdentity):
			return nil, fmt.Errorf("line %d: this key needs a plugin of age, which Rolekey does not run: "+
				"decrypt with age -d and give the result, or give a file without this line", n)
		case strings.HasPrefix(word, "AGE-"):
			keys = append(keys, typedKey{word, n, n})
		case (keyStart().MatchString(line) && strings.HasPrefix(word, "AGE1")) || otherStart().MatchString(line):
			return nil, fmt.Errorf("line %d: this is a public key: give the private one", n)
		case last >= 0 && len(keys[last].cutPrefix()) < secretLength:
			keys[last].text, keys[last].last = keys[last].text+word, n
		case last < 0 && !strings.Contains(strings.ToUpper(string(text)), secretPrefix):
			return nil, fmt.Errorf("line %d: %w", n, errNoIdentity)
		default:
			return nil, fmt.Errorf("line %d: this is no age identity, and no comment, which begins with #", n)
		}
	}

	if len(keys) == 0 {
		return nil, errNoIdentity
	}
	return keys, nil
}

// normalizeTyped normalizes a character of a hand-typed key. It converts letters to upper case, and the
// typographic dashes of word processors to hyphens.
func normalizeTyped(r rune) rune {
	if unicode.Is(unicode.Dash, r) {
		return '-'
	}
	return unicode.ToUpper(r)
}

func (k typedKey) nameLines() string {
	if k.first == k.last {
		return fmt.Sprintf("line %d", k.first)
	}
	return fmt.Sprintf("lines %d to %d", k.first, k.last)
}

// findPrefix returns the prefix that the key has, or should have.
func (k typedKey) findPrefix() string {
	if strings.HasPrefix(k.text, hybridPrefix) {
		return hybridPrefix
	}
	return classicPrefix
}

// cutPrefix returns the part of the key after its prefix. It removes hyphens, which people add where
// they break a line.
func (k typedKey) cutPrefix() string {
	return strings.ReplaceAll(k.text[min(len(k.text), len(k.findPrefix())):], "-", "")
}

// parse converts k into an age identity, or returns an error that helps to locate the typo. It does not
// pass on the age library's errors, because they may quote the private key.
func (k typedKey) parse() (age.Identity, error) {
	prefix, secret := k.findPrefix(), k.cutPrefix()
	odd := strings.IndexFunc(secret, func(r rune) bool { return !strings.ContainsRune(secretLetters, r) })
	switch {
	case !strings.HasPrefix(k.text, prefix):
		return nil, fmt.Errorf("the key has a typo in its first %d characters", len(prefix))
	case strings.Count(k.text, secretPrefix) > 1:
		return nil, errSeveralInLine
	case odd >= 0:
		return nil, fmt.Errorf("the key has a typo in character %d: its last %d are letters and digits, but never B, I, O or 1",
			len(prefix)+odd+1, secretLength)
	case len(secret) != secretLength:
		return nil, fmt.Errorf("the key has a typo: it has %d characters instead of %d", len(prefix+secret), len(prefix)+secretLength)
	}

	ids, err := age.ParseIdentities(strings.NewReader(prefix + secret))
	if err != nil {
		return nil, errors.New("the key has a typo: its checksum is wrong. Compare it with the original, character by character")
	}
	return ids[0], nil
}
